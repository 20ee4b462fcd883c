// SPDX-License-Identifier: BSD-3-Clause
// Adapts the search to the names of C++ and of the command line.
var __search = {
  transform(query) {
    // The search would read `tcp::` as the name of a field, and `--plan` as a word to exclude.
    const words = query.replace(/\bcoppice::/g, "").match(/\w+/g) ?? [];
    // The theme treats the last word as a prefix. Repeating it gives an exact match more weight.
    return [...words, ...words.slice(-1)].join(" ");
  },
};
