// SPDX-License-Identifier: BSD-3-Clause
// The service in the pods. Keyed actors, a queue's consumers and a durable singleton record the id
// of each request. It also has a plain singleton and an isolated pool.
#include "build_number.hpp"

#include <coppice/coppice.hpp>

#include <unistd.h>

#include <cstdlib>

namespace shop {

namespace http = coppice::http;

struct id_list {
  std::vector<std::string> ids;
};
/// The state of build 3, which cannot read an `id_list`.
struct id_count {
  std::int64_t ids = 0;
};
struct record {
  static constexpr std::string_view name = "shop.record";
  std::string ledger, id;
  static constexpr auto key = &record::ledger;
  static constexpr auto idempotency_key = &record::id;
  using reply = coppice::done;
};
struct list {
  static constexpr std::string_view name = "shop.list";
  std::string ledger;
  static constexpr auto key = &list::ledger;
  using reply = id_list;
};

class ledger : public coppice::durable<id_list, record, list> {
 public:
  coppice::done on(const record& r) {
    change().ids.push_back(r.id);
    return {};
  }
  id_list on(const list&) { return state(); }
};

class incompatible_ledger : public coppice::durable<id_count, record, list> {
 public:
  coppice::done on(const record&) {
    ++change().ids;
    return {};
  }
  id_list on(const list&) { return {{std::to_string(state().ids)}}; }
};

struct leadership {
  std::string node;
  std::uint64_t token = 0;
};
struct find_leader {
  static constexpr std::string_view name = "shop.find_leader";
  using reply = leadership;
};

class leader : public coppice::singleton_actor<find_leader> {
 public:
  explicit leader(std::string node) : node_(std::move(node)) {}
  leadership on(const find_leader&) { return {node_, fencing_token(*this)}; }

 private:
  std::string node_;
};

struct echoed {
  std::string id;
  int build = 0;
};
struct echo {
  static constexpr std::string_view name = "shop.echo";
  std::string id;
  using reply = echoed;
};

class echoer : public coppice::actor<echo> {
 public:
  echoed on(const echo& e) {
    if (e.id == "crash") {
      if (::fork() == 0) ::pause();  // leaves an orphan, which process 1 must reap
      std::_Exit(1);
    }
    return {e.id, build_number()};
  }
};

}  // namespace shop

int main(int argc, char** argv) {
  using namespace shop;
  coppice::program service{"shop", "A service for the tests on Kubernetes."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    http::routes api{{.deadline = std::chrono::seconds{30}}};
    const auto route = [&](const std::string& path, const auto& writes, const auto& reads) {
      api.post<record>(path + "/{ledger}/{id}", writes);
      api.get<list>(path + "/{ledger}", reads);
    };
    const auto ledgers = build_number() == 3 ? top.keyed<incompatible_ledger>("ledgers")
                                             : top.keyed<ledger>("ledgers");
    const auto consumers = top.keyed<ledger>("consumers");
    const auto journal = top.singleton<ledger>("journal");
    route("/keyed", ledgers, ledgers);
    route("/queue", top.queue<record>("jobs", consumers), consumers);
    route("/singleton", journal, journal);
    api.get<find_leader>("/leader", top.singleton<leader>("leader", service.cluster().self()));
    api.post<echo>("/pool/{id}", top.isolated<echoer>({.id = "pool", .replicas = 1}, {}));
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
