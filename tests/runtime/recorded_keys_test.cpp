// SPDX-License-Identifier: BSD-3-Clause
// A node records the keys of its durable groups, and compares them at its next start.
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "eventually.hpp"
#include "scratch.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct visits {
  int count = 0;
};
template <bool IsByPage>
struct page_visit {
  static constexpr std::string_view name = "pages.visit";
  std::string page, user;
  static constexpr auto key = IsByPage ? &page_visit::page : &page_visit::user;
  using reply = visits;
};
/// An event without a name may have fields that cannot be encoded.
struct local_visit {
  int page = 0;
  std::unique_ptr<int> data;
  static constexpr auto key = &local_visit::page;
};

template <bool IsByPage>
struct counter : durable<visits, page_visit<IsByPage>, local_visit> {
  visits on(const page_visit<IsByPage>&) { return {++this->change().count}; }
  void on(const local_visit&) {}
};

std::string keys_row(node& of) {
  const auto at = detail::durable_registry::of(detail::core_of(of.system())).open_store();
  return of.outside().ask(at, store::look{"k/pages/keys"}, 10s).value().value;
}

}  // namespace

TEST_CASE("a node that starts with a changed key after a full stop says so") {
  const tools::scratch folder;
  const node_options options{.log = {.file = folder.path / "log"}, .data = folder.path / "db"};
  {
    ref<page_visit<true>> pages;
    node first{options, [&pages](children& top) { pages = top.keyed<counter<true>>("pages"); }};
    REQUIRE(first.start());
    REQUIRE(first.outside().ask(std::exchange(pages, {}), page_visit<true>{"home", "ann"}, 10s));
    REQUIRE(tools::eventually_contains([&first] { return keys_row(first); }, "local_visit"));
  }
  node second{options, [](children& top) { top.keyed<counter<false>>("pages"); }};
  REQUIRE(second.start());
  const auto read_log = [&options] {
    std::ostringstream text;
    text << std::ifstream{options.log.file}.rdbuf();
    return text.str();
  };
  CHECK(tools::eventually_contains(read_log, "'pages.visit' changes from `page` to `user`"));
}
