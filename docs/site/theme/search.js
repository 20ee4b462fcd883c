// SPDX-License-Identifier: BSD-3-Clause
// Adapts the search to the names of C++ and of the command line.
var __search = {
  transform(query) {
    // The search would read `tcp::` as the name of a field, and `--plan` as a word to exclude.
    const words = query.replace(/\bcoppice::/g, "").match(/\w+/g) ?? [];
    // extend_search.py adds these words to the sections that define a flag. They outweigh titles.
    const flags = [...query.matchAll(/(?<![\w-])--([a-z][\w-]*)/g)]
      .map(([, flag]) => `flag_${flag.replaceAll("-", "_")}^5000000`);
    // The theme treats the last word as a prefix, and rare names such as `durable_ask` would then
    // outweigh `durable` itself. The weight has a leading zero because the theme highlights it too.
    const exact = words.map(word => `${word}^050`);
    return [...flags, ...exact, ...words.slice(-1)].join(" ");
  },
};
