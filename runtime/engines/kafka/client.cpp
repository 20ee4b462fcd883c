// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/client_private.hpp>

#include <coppice/runtime/base/url_private.hpp>

#include <array>
#include <cstring>
#include <utility>

namespace coppice::detail::kafka {

result<handle> make_handle(rd_kafka_type_t type, const property_list& properties,
                           const handle_setup& setup) {
  rd_kafka_conf_t* const conf = rd_kafka_conf_new();
  rd_kafka_conf_set_log_cb(conf, [](const rd_kafka_t*, int, const char*, const char*) {});
  rd_kafka_conf_set_events(
      conf, RD_KAFKA_EVENT_ERROR |
                (type == RD_KAFKA_PRODUCER ? RD_KAFKA_EVENT_DR : RD_KAFKA_EVENT_REBALANCE));
  if (setup) setup(conf);
  std::array<char, 512> why{};
  bool valid = true;
  for (const auto& [name, value] : properties)
    valid = valid && rd_kafka_conf_set(conf, name.c_str(), value.c_str(), why.data(), why.size()) ==
                         RD_KAFKA_CONF_OK;
  rd_kafka_t* const made = valid ? rd_kafka_new(type, conf, why.data(), why.size()) : nullptr;
  if (!made) {
    rd_kafka_conf_destroy(conf);  // only a new handle takes it over
    return error{errc::invalid, why.data()};
  }
  return handle{made, [setup](rd_kafka_t* client) {
                  static_cast<void>(setup);  // it must outlive the callbacks
                  rd_kafka_destroy_flags(client, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
                }};
}

result<handle> connect(const queue_config& to, rd_kafka_type_t type, const handle_setup& setup) {
  const auto connection = connection_properties(to);
  if (!connection) return connection.error();
  property_list all = tuning_properties(to, type);
  all.insert(all.end(), connection->begin(), connection->end());
  if (type == RD_KAFKA_CONSUMER) all.emplace_back("group.id", to.group);
  auto made = make_handle(type, all, setup);
  if (made || !made.error().why()->what.starts_with("ssl.")) return made;
  return error{errc::invalid,
               "cannot load the TLS files; check that queue.ca, queue.certificate and queue.key "
               "are readable PEM files (" +
                   made.error().why()->what + ')'};
}

void reload_password(rd_kafka_t* client, const queue_config& to) {
  const auto url = parse_url(to.url);
  if (!url || url->user.empty()) return;
  if (const auto password = resolve(to.password))
    const owned<rd_kafka_error_t> only_for_null_arguments{
        rd_kafka_sasl_set_credentials(client, url->user.c_str(), password->c_str())};
}

void partition_list::add(std::int32_t partition, std::int64_t offset, const std::string& metadata) {
  rd_kafka_topic_partition_t& entry = *rd_kafka_topic_partition_list_add(get(), topic_, partition);
  entry.offset = offset;
  if (metadata.empty()) return;
  entry.metadata = rd_kafka_mem_malloc(nullptr, metadata.size());  // the list frees it
  entry.metadata_size = metadata.size();
  std::memcpy(entry.metadata, metadata.data(), metadata.size());
}

std::span<const rd_kafka_topic_partition_t> entries(const rd_kafka_topic_partition_list_t* list) {
  if (!list) return {};
  return {list->elems, static_cast<std::size_t>(list->cnt)};
}

void notifier::watch(rd_kafka_queue_t* queue) {
  rd_kafka_queue_cb_event_enable(
      queue, [](rd_kafka_t*, void* self) { static_cast<notifier*>(self)->signal(); }, this);
}

void notifier::wait(std::function<void()> then) {
  const std::lock_guard lock{mutex_};
  if (std::exchange(signalled_, false)) then();
  else then_ = std::move(then);
}

void notifier::signal() {
  const std::lock_guard lock{mutex_};
  if (then_) std::exchange(then_, nullptr)();
  else signalled_ = true;
}

void notifier::cancel() {
  const std::lock_guard lock{mutex_};
  then_ = nullptr;
}

}  // namespace coppice::detail::kafka
