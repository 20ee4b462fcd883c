// SPDX-License-Identifier: BSD-3-Clause
// Reduces a query to its words. The search would otherwise read `tcp::listener` as the name of a
// field, and `--plan` as a word to exclude.
var __search = {transform: query => query.replace(/\W+/g, " ").trim()};
