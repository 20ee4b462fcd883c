// SPDX-License-Identifier: BSD-3-Clause
// The service of faults.py: durable lists of ids, and a singleton that holds a lease.
#include <coppice/coppice.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace {

struct contents {
  std::vector<int> ids;
};
/// Identifies a state of a list, because each id is sent only once.
struct tail {
  std::size_t length = 0;
  int last = 0;
};
struct append {
  static constexpr std::string_view name = "failover.append";
  std::string list;
  int id = 0;
  static constexpr auto key = &append::list;
  using reply = tail;
};
struct get_tail {
  static constexpr std::string_view name = "failover.get_tail";
  std::string list;
  static constexpr auto key = &get_tail::list;
  using reply = tail;
};
struct get_contents {
  static constexpr std::string_view name = "failover.get_contents";
  std::string list;
  static constexpr auto key = &get_contents::list;
  using reply = contents;
};

class id_list : public coppice::durable<contents, append, get_tail, get_contents> {
 public:
  tail on(const append& request) {
    change().ids.push_back(request.id);
    return on(get_tail{});
  }
  tail on(const get_tail&) {
    const auto& ids = state().ids;
    return {ids.size(), ids.empty() ? 0 : ids.back()};
  }
  contents on(const get_contents&) { return state(); }
};

struct token {
  std::uint64_t value = 0;
};
struct get_token {
  static constexpr std::string_view name = "failover.get_token";
  using reply = token;
};

class lease_holder : public coppice::singleton_actor<get_token> {
 public:
  token on(const get_token&) { return {fencing_token(*this)}; }
};

}  // namespace

int main(int argc, char** argv) {
  namespace http = coppice::http;
  coppice::program service{"failover", "A service for tests of the store's failover."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto lists = top.keyed<id_list>("lists");
    http::routes api{{.deadline = std::chrono::seconds{3}}};
    api.post<append>("/lists/{list}/ids/{id}", lists);
    api.get<get_tail>("/lists/{list}/tail", lists);
    api.get<get_contents>("/lists/{list}", lists);
    api.get<get_token>("/token", top.singleton<lease_holder>({.id = "holder", .role = "writer"}));
    top.add<http::listener>("listener", listener, top.add<http::router>("api", api));
  });
}
