// SPDX-License-Identifier: BSD-3-Clause
// What a node's API and metrics say while a real store or broker hangs, is full, or is gone.
#include <coppice/runtime/http/client.hpp>

#include "broker_tools.hpp"
#include "etcd_tools.hpp"

namespace {

using broker_tools::job;

struct observed_node : broker_tools::shop {
  observed_node(coppice::store_config store, std::vector<coppice::queue_config> queues)
      : shop({}, 1) {
    coppice::cluster_config c = *place.config;
    c.store = std::move(store);
    c.queues = std::move(queues);
    c.nodes[0].http = "127.0.0.1:" + std::to_string(test_ports::free_port());
    place.config = std::make_shared<const coppice::cluster_config>(std::move(c));
    start();
  }
  coppice::http::response get(const std::string& path) const {
    return coppice::http::get(
               {.address = place.config->nodes[0].http, .path = path, .deadline = 60s})
        .value();
  }
  void await(const std::string& metric, unsigned ready_status,
             const std::string& ready_text) const {
    servers::wait_until(metric.c_str(), [&] {
      const coppice::http::response ready = get("/health/ready");
      return ready.status == ready_status && ready.body.find(ready_text) != std::string::npos &&
             get("/metrics").body.find('\n' + metric + '\n') != std::string::npos;
    });
  }
  void await_healthy(const std::string& metric) const { await(metric, 200, R"("reasons":[]})"); }
};

}  // namespace

TEST_CASE("a node is not ready before it reaches etcd, and degraded while etcd hangs or is full") {
  servers::etcd one{1, false, etcd_tools::small_quota};
  one[0].signal(SIGSTOP);
  observed_node alpha{{.url = one.url(), .maintenance = false}, {}};
  alpha.await("coppice_store_up 0", 503, "has not been reached yet: ");
  one[0].signal(SIGCONT);
  alpha.await_healthy("coppice_store_up 1");
  alpha.put(0, 1);

  one[0].signal(SIGSTOP);
  alpha.await("coppice_store_up 0", 200, "the store is unreachable");
  one[0].signal(SIGCONT);
  alpha.await_healthy("coppice_store_up 1");

  etcd_tools::fill_with_history(one);
  alpha.node->outside().send(alpha.jobs, job{1});
  alpha.await("coppice_store_full 1", 200, "the store is full");
  one.etcdctl("compact --physical " + std::to_string(etcd_tools::revision(one)));
  one.etcdctl("defrag");
  one.etcdctl("alarm disarm");
  alpha.await_healthy("coppice_store_full 0");
  servers::wait_until("both jobs", [&] { return alpha.handled() == 2; });
}

TEST_CASE("an idle node shows that etcd has lost its commits, and keeps serving") {
  servers::etcd one{1};
  observed_node alpha{{.url = one.url()}, {}};
  alpha.await_healthy("coppice_store_rewinds_total 0");
  one.back_up(one.file("snapshot"));
  alpha.put(0, 1);

  one.restore(one.file("snapshot"));

  alpha.await("coppice_store_rewinds_total 1", 200, "has lost acknowledged commits");
  CHECK(alpha.get("/api/members").body.find("has lost acknowledged commits") != std::string::npos);
  servers::wait_until("a further job", [&] {
    return alpha.node->outside().ask(alpha.jobs, job{1}, 5s).has_value();
  });
}

TEST_CASE("an idle node is degraded while RabbitMQ hangs") {
  const servers::rabbitmq one{1};
  observed_node alpha{{}, {{.name = "jobs", .url = one.url()}}};
  alpha.put(0, 1);
  alpha.await_healthy(R"(coppice_broker_up{queue="jobs"} 1)");
  one.signal(0, SIGSTOP);
  alpha.await(R"(coppice_broker_up{queue="jobs"} 0)", 200, "'jobs' is unreachable");
  one.signal(0, SIGCONT);
  alpha.await_healthy(R"(coppice_broker_up{queue="jobs"} 1)");
}
