// SPDX-License-Identifier: BSD-3-Clause
// The service that registry.py drives. Against release 0.7 it has no registry, and lists nobody.
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#if __has_include(<coppice/runtime/cluster/registry.hpp>)
#include <coppice/runtime/cluster/registry.hpp>
#define HAS_REGISTRY
#endif

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace http = coppice::http;

struct on_duty {
  static constexpr std::string_view name = "upgrade.on_duty";
  int shift = 0;
  static constexpr auto key = &on_duty::shift;
};
struct roster {
  std::vector<std::string> nodes{};
};
struct get_roster {
  using reply = roster;
};

#ifdef HAS_REGISTRY
class worker : public coppice::actor<get_roster> {
 public:
  explicit worker(coppice::registry_ref<on_duty> duties) : duties_(std::move(duties)) {
    register_entry(*this, duties_, {});
  }
  roster on(const get_roster&) const {
    roster found;
    for (const auto& entry : find_entries(duties_, 0)) found.nodes.push_back(entry.node);
    return found;
  }

 private:
  const coppice::registry_ref<on_duty> duties_;
};
coppice::ref<get_roster> add_worker(coppice::children& top) {
  return top.add<worker>("worker", top.add<coppice::registry<on_duty>>("duties"));
}
#else
class worker : public coppice::actor<get_roster> {
 public:
  roster on(const get_roster&) const { return {}; }
};
coppice::ref<get_roster> add_worker(coppice::children& top) { return top.add<worker>("worker"); }
#endif

int main(int argc, char** argv) {
  coppice::program service{"registry", "The service of the registry upgrade test."};
  http::listener_options listener;
  service.option("--door", listener.address, "the HTTP listener's address");
  return service.run(argc, argv, [&listener](coppice::children& top) {
    http::routes api;
    api.get<get_roster>("/roster", add_worker(top));
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
