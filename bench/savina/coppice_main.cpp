// SPDX-License-Identifier: BSD-3-Clause
// Runs one row on a node with default options.
#include "coppice_rows.hpp"
#include "measure.hpp"

#include <coppice/runtime/node/node.hpp>

#include <cstdio>
#include <string>
#include <vector>

namespace {

using namespace savina;

std::vector<coppice_row> all_rows() {
  std::vector<coppice_row> all = messaging_rows();
  for (const coppice_row& each : creation_rows()) all.push_back(each);
#ifndef SAVINA_WITHOUT_OWNED_ROWS
  for (const coppice_row& each : owned_rows()) all.push_back(each);
#endif
  return all;
}

[[noreturn]] void run(const coppice_row& row, unsigned workers) {
  tally results;
  coppice::supervisor_ref top;
  coppice::node node{{.workers = workers}, [&](children& c) { top = c.self(); }};
  node.start().value();
  const auto build = [row, env = environment{&results, &node.system()}](children& c) {
    row.build(c, env);
  };
  const auto call = [&](auto request) {
    node.outside().ask(top, std::move(request), deadline).value();
  };
  const coppice::child_options once{.id = "row", .restart = coppice::temporary};
  constexpr auto overflow = static_cast<std::size_t>(coppice::dead_letter_reason::overflow);
  measure(std::string{row.name}, results,
          {.start = [&] { call(coppice::start_supervisor(once, build)); },
           .stop = [&] { call(coppice::terminate_child{"row"}); },
           .lost = [&] { return node.system().dead_letters()[overflow]; }});
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::vector<coppice_row> rows = all_rows();
  if (words.size() == 1 && words[0] == "--list") {
    coppice::bench::list_rows(rows);
    return 0;
  }
  if (words.size() == 2 && (words[1] == "1" || words[1] == "2"))
    if (const coppice_row* const row = coppice::bench::find_row(rows, words[0]))
      run(*row, words[1] == "1" ? 1 : 2);
  std::fputs("usage: savina_coppice ROW 1|2, or --list\n", stderr);
  return 2;
}
