// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/node_brokers_private.hpp>

#include <coppice/runtime/engines/rabbitmq/rabbitmq_private.hpp>

namespace coppice {

std::shared_ptr<detail::event_broker> node_brokers::open(const cluster_config& config,
                                                         const std::string& node,
                                                         const std::string& queue,
                                                         const store::health::logger& log) {
  for (queue_config q : config.queues) {
    if (q.name != queue) continue;
    for (std::string* path : {&q.ca, &q.certificate, &q.key}) *path = for_node(*path, node);
    if (!q.certificate.empty() && !q.url.starts_with("amqps://"))
      log(true, "queue." + q.name +
                    ": its certificate is shown to nobody, and nothing is "
                    "encrypted, for its url is not amqps://");
    const auto health = std::make_shared<store::health>();
    const std::lock_guard lock{mutex_};
    std::erase_if(connections_, [](const auto& c) { return c.second.expired(); });
    connections_.emplace_back(queue, health);
    return detail::make_rabbitmq(q, config.cluster.name + '.' + queue,
                                 [health](store::availability outcome, const std::string& why) {
                                   health->report(outcome, why);
                                 });
  }
  return nullptr;
}

std::map<std::string, store::outage::view> node_brokers::states() const {
  std::map<std::string, store::outage::view> all;
  const std::lock_guard lock{mutex_};
  for (const auto& [queue, connection] : connections_) {
    const auto health = connection.lock();
    if (!health) continue;
    // The first outage counts. A connection without an outcome counts only if no other has one.
    const store::outage::view now = health->current();
    store::outage::view& shown = all.try_emplace(queue, now).first->second;
    if (shown.state == store::availability::available && !now.connecting) shown = now;
  }
  return all;
}

}  // namespace coppice
