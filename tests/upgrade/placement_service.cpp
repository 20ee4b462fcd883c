// SPDX-License-Identifier: BSD-3-Clause
// The service that placement.py drives. It must compile against commit 2401b895 and the current
// tree.
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <unistd.h>

#include <cstdint>
#include <string>
#include <string_view>

using namespace std::chrono_literals;
namespace http = coppice::http;

struct tally {
  std::int64_t process = 0;
  std::uint64_t term = 0;
  int count = 0;  ///< of the requests that this instance has handled
};
struct visit {
  static constexpr std::string_view name = "upgrade.visit";
  std::string id;
  static constexpr auto key = &visit::id;
  using reply = tally;
};

class cart : public coppice::actor<visit> {
 public:
  tally on(const visit&) { return {::getpid(), 0, ++count_}; }

 private:
  int count_ = 0;
};

class leader : public coppice::singleton_actor<visit> {
 public:
  coppice::task<tally> on(const visit&) {
    auto working = pause(20ms);
    co_await working;
    co_return tally{::getpid(), fencing_token(*this), ++count_};
  }

 private:
  int count_ = 0;
};

/// Release 0.7 has no such option, so its nodes have rank 0.
template <class Spec = coppice::group_spec>
Spec ranked(const char* id, std::uint32_t rank) {
  Spec spec{.id = id};
  if constexpr (requires { spec.rank; }) spec.rank = rank;
  return spec;
}

int main(int argc, char** argv) {
  coppice::program service{"placement", "The service of the placement upgrade test."};
  http::listener_options listener{.deadline = 90s};
  service.option("--door", listener.address, "the HTTP listener's address");
  std::string rank_text = "0";
  service.option("--rank", rank_text, "this node's rank in both groups");
  return service.run(argc, argv, [&](coppice::children& top) {
    const auto rank = static_cast<std::uint32_t>(std::stoul(rank_text));
    http::routes api;
    api.post<visit>("/carts/{id}", top.keyed<cart>(ranked("carts", rank)));
    api.post<visit>("/leader/{id}", top.singleton<leader>(ranked("leader", rank)));
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
