// SPDX-License-Identifier: BSD-3-Clause
// The service that channel.py drives. It must compile against commit 0935fd14 and the current tree.
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>

#include <map>
#include <string>
#include <string_view>
#include <vector>

using namespace std::chrono_literals;
namespace http = coppice::http;

struct bulletin {
  static constexpr std::string_view name = "upgrade.bulletin";
  std::string zone, sender;
  int number = 0;
  static constexpr auto key = &bulletin::zone;
  using reply = coppice::done;
};
struct received {
  std::map<std::string, std::vector<int>> by_sender{};  ///< the numbers, in their order of arrival
};
struct get_received {
  using reply = received;
};

class subscriber : public coppice::actor<bulletin, get_received> {
 public:
  subscriber(const coppice::channel_ref<bulletin>& bulletins, const std::string& zone) {
    join(*this, bulletins, zone);
  }

  coppice::done on(const bulletin& b) {
    received_.by_sender[b.sender].push_back(b.number);
    return {};
  }
  received on(const get_received&) const { return received_; }

 private:
  received received_;
};

int main(int argc, char** argv) {
  coppice::program service{"channel", "The service of the channel upgrade test."};
  http::listener_options listener{.deadline = 90s};
  service.option("--door", listener.address, "the HTTP listener's address");
  return service.run(argc, argv, [&listener](coppice::children& top) {
    const auto bulletins = top.channel<bulletin>("bulletins");
    http::routes api;
    api.post<bulletin>("/bulletins/{zone}", bulletins);
    api.get<get_received>("/received/north", top.add<subscriber>("north", bulletins, "north"));
    api.get<get_received>("/received/south", top.add<subscriber>("south", bulletins, "south"));
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
