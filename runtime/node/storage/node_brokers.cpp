// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/storage/node_brokers_private.hpp>

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/config/config.hpp>

namespace coppice {

namespace {

const queue_config* broker_entry(const node_options& node, const std::string& queue) {
  for (const queue_config& entry : node.config->queues)
    if (entry.name == queue) return &entry;
  return nullptr;
}

const detail::engine& broker_engine(const node_options& node, const queue_config& entry) {
  const auto engine = detail::find_engine(entry.url, node.engines);
  if (engine && (*engine)->open_broker) return **engine;
  throw bad_result{
      error{errc::invalid, "the url of the queue '" + entry.name + "' " +
                               (engine ? "is the URL of a store" : engine.error().why()->what)}};
}

}  // namespace

std::shared_ptr<detail::event_broker> node_brokers::open(const node_options& node,
                                                         const std::string& queue,
                                                         const store::health::logger& log) {
  const queue_config* const entry = broker_entry(node, queue);
  if (!entry) return nullptr;
  const detail::engine& engine = broker_engine(node, *entry);
  queue_config q = *entry;
  for (std::string* path : {&q.ca, &q.certificate, &q.key}) *path = for_node(*path, node.node);
  if (!q.certificate.empty() && q.url.starts_with("amqp://"))
    log(true,
        "queue." + q.name +
            ": `certificate` is ignored and the connection is unencrypted; use an amqps:// URL");
  if (engine.queue_warnings)
    for (const std::string& text : engine.queue_warnings(q))
      log(true, "queue." + q.name + ": " + text);
  const auto health = std::make_shared<store::health>();
  const std::lock_guard lock{mutex_};
  std::erase_if(connections_, [](const auto& c) { return c.second.expired(); });
  connections_.emplace_back(queue, health);
  return engine.open_broker(q, node.config->cluster.name + '.' + queue,
                            [health](store::availability outcome, const std::string& why) {
                              health->report(outcome, why);
                            });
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
