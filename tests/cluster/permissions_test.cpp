// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/permissions.hpp>

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

using namespace coppice;

namespace {

/// What a node asks for: with these roles, to send this event to this path.
struct attempt {
  std::vector<std::string> roles;
  std::string_view path, event;
  bool allowed;
};

void check(const std::vector<permission>& rules, const std::vector<attempt>& table) {
  const permissions p{rules};
  for (const attempt& a : table) {
    INFO(a.event, " to ", a.path, ", roles: ", a.roles.empty() ? "none" : a.roles.front());
    CHECK(p.allow(a.roles, a.path, a.event) == a.allowed);
  }
}

}  // namespace

TEST_CASE("in a pattern of paths * is one segment, and ** at the end any number of them") {
  struct row {
    std::string_view pattern, path;
    bool matches;
  };
  const row table[] = {
      {"/shop/stock", "/shop/stock", true},
      {"/shop/stock", "/shop", false},
      {"/shop/stock", "/shop/stock/1", false},
      {"/shop/stock", "/shop/stocks", false},
      {"/shop/stock", "/shop/stoc", false},
      {"/shop/*", "/shop/stock", true},
      {"/shop/*", "/shop", false},
      {"/shop/*", "/shop/stock/1", false},
      {"/shop/*", "/shops/stock", false},
      {"/shop/*/1", "/shop/stock/1", true},
      {"/shop/*/1", "/shop/stock/2", false},
      {"/shop/*/1", "/shop/1", false},
      {"/*", "/shop", true},
      {"/*", "/shop/stock", false},
      {"/*/*", "/shop/stock", true},
      {"/shop/s*", "/shop/stock", false},  // a segment is whole or none
      {"/shop/**", "/shop", true},
      {"/shop/**", "/shop/stock", true},
      {"/shop/**", "/shop/stock/1/2", true},
      {"/shop/**", "/shops", false},
      {"/*/stock/**", "/shop/stock/1", true},
      {"/*/stock/**", "/shop/desk/1", false},
      {"/**", "/shop/stock", true},
  };
  for (const row& r : table) {
    INFO(r.pattern, " and ", r.path);
    CHECK(detail::path_matches(r.pattern, r.path) == r.matches);
  }
}

TEST_CASE("in a pattern of events * at the end is any rest") {
  struct row {
    std::string_view pattern, event;
    bool matches;
  };
  const row table[] = {
      {"shop.take", "shop.take", true},  {"shop.take", "shop.take_all", false},
      {"shop.take", "shop.tak", false},  {"shop.*", "shop.take", true},
      {"shop.*", "shops.take", false},   {"shop.*", "shop", false},
      {"shop.take*", "shop.take", true}, {"shop.take*", "shop.take_all", true},
      {"*", "shop.take", true},          {"*.take", "shop.take", false},
  };
  for (const row& r : table) {
    INFO(r.pattern, " and ", r.event);
    CHECK(detail::event_matches(r.pattern, r.event) == r.matches);
  }
}

TEST_CASE("without any rule each node may do all with a service, and nothing with the runtime") {
  check({}, {
                {{}, "/shop/stock", "shop.take", true},
                {{"till"}, "/shop", "shop.take", true},
                {{}, "/shop/stock", "coppice.watch", true},
                {{}, "/shop/stock", "coppice.link", true},
                {{}, "/shop/stock", "coppice.exit", false},
                {{}, "/shop/hooks", "coppice.queue", true},
                {{}, "/shop/hooks", "coppice.stream", true},
                {{}, "/shop/hooks", "coppice.stray", true},
                {{"till"}, "/shop", "coppice.which_children", false},
                {{}, "/coppice.directory", "shop.take", false},
                {{}, "/coppice.directory", "coppice.watch", false},
            });
}

TEST_CASE("a broker's messages enter a queue only under a rule that names their request") {
  check(
      {{{"courier"}, {"/shop/hooks"}, {"coppice.stream"}}, {{"till"}, {"/shop/*"}, {"shop.take"}}},
      {{{"courier"}, "/shop/hooks", "coppice.stream", true},
       {{"till"}, "/shop/hooks", "coppice.stream", false},
       {{"till"}, "/shop/hooks", "coppice.stray", false}});
}

TEST_CASE("with rules a node may do what one of them gives to one of its roles") {
  check({{{"till", "van"}, {"/shop/stock", "/shop/desk/*"}, {"shop.take", "shop.see_*"}},
         {{"van"}, {"/depot/**"}, {"*"}}},
        {
            {{"till"}, "/shop/stock", "shop.take", true},
            {{"van"}, "/shop/stock", "shop.take", true},
            {{"till"}, "/shop/desk/1", "shop.see_all", true},
            {{"till"}, "/shop/desk", "shop.take", false},
            {{"till"}, "/shop/stock", "shop.put", false},
            {{"till"}, "/depot/ramp", "shop.take", false},
            {{"van"}, "/depot/ramp/2", "shop.put", true},
            {{"van"}, "/shop/stock", "shop.put", false},  // a rule gives its events to its paths
            {{"guest", "till"}, "/shop/stock", "shop.take", true},
            {{"guest"}, "/shop/stock", "shop.take", false},
            {{}, "/shop/stock", "shop.take", false},
        });
}

TEST_CASE("whoever may send an actor anything may watch it and link to it, and no other may") {
  check({{{"till"}, {"/shop/stock"}, {"shop.take"}}},
        {
            {{"till"}, "/shop/stock", "coppice.watch", true},
            {{"till"}, "/shop/stock", "coppice.link", true},
            {{"till"}, "/shop/stock", "coppice.exit", false},
            {{"till"}, "/shop/desk", "coppice.watch", false},
            {{"till"}, "/shop/desk", "coppice.link", false},
            {{"van"}, "/shop/stock", "coppice.watch", false},
            {{"van"}, "/shop/stock", "coppice.link", false},
        });
}

TEST_CASE("what is the runtime's own is for the role admin, whatever the rules give to others") {
  const std::vector<permission> generous{{{"till"}, {"/**"}, {"*", "coppice.*"}}};
  const std::vector<permission> none, narrow{{{"till"}, {"/shop/stock"}, {"shop.take"}}};
  for (const auto& rules : {none, generous, narrow})
    check(rules, {
                     {{"admin"}, "/shop", "coppice.terminate_child", true},
                     {{"till", "admin"}, "/shop", "coppice.which_children", true},
                     {{"admin"}, "/shop/stock", "coppice.exit", true},
                     {{"admin"}, "/shop/desk", "shop.put", true},
                     {{"admin"}, "/coppice.directory", "coppice.watch", true},
                     {{"admin"}, "/coppice.directory", "shop.take", true},
                     {{"till"}, "/shop", "coppice.terminate_child", false},
                     {{"till"}, "/shop/stock", "coppice.exit", false},
                     {{"till"}, "/coppice.directory", "shop.take", false},
                     {{"till"}, "/coppice.directory", "coppice.watch", false},
                     {{"till"}, "/coppice.groups", "coppice.hosting", true},
                     {{"till"}, "/coppice.groups", "coppice.watch", false},
                     {{"administrator"}, "/shop", "coppice.which_children", false},
                 });
}
