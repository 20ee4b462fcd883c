// SPDX-License-Identifier: BSD-3-Clause
// Adapts the search to the names of C++ and of the command line.
var __search = {
  transform(query) {
    // The search would read `tcp::` as the name of a field, and `--plan` as a word to exclude.
    const words = query.replace(/\bcoppice::/g, "").match(/\w+/g) ?? [];
    // extend_search.py adds these words to the sections that define a flag. They outweigh titles.
    const flags = [...query.matchAll(/(?<![\w-])--([a-z][\w-]*)/g)]
      .map(([, flag]) => `flag_${flag.replaceAll("-", "_")}^100000`);
    // The theme treats the last word as a prefix. Repeating it gives an exact match more weight.
    return [...flags, ...words, ...words.slice(-1)].join(" ");
  },
};
