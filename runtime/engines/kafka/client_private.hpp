// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/properties_private.hpp>

#include <librdkafka/rdkafka.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>

/// Ownership of librdkafka's objects.
namespace coppice::detail::kafka {

struct deleter {
  void operator()(rd_kafka_topic_t* p) const noexcept { rd_kafka_topic_destroy(p); }
  void operator()(rd_kafka_event_t* p) const noexcept { rd_kafka_event_destroy(p); }
  void operator()(rd_kafka_error_t* p) const noexcept { rd_kafka_error_destroy(p); }
  void operator()(rd_kafka_headers_t* p) const noexcept { rd_kafka_headers_destroy(p); }
  void operator()(const rd_kafka_metadata_t* p) const noexcept { rd_kafka_metadata_destroy(p); }
  void operator()(rd_kafka_topic_partition_t* p) const noexcept {
    rd_kafka_topic_partition_destroy(p);
  }
  void operator()(rd_kafka_topic_partition_list_t* p) const noexcept {
    rd_kafka_topic_partition_list_destroy(p);
  }
  void operator()(rd_kafka_queue_t* p) const noexcept {
    rd_kafka_queue_cb_event_enable(p, nullptr, nullptr);
    rd_kafka_queue_destroy(p);
  }
};
template <class T>
using owned = std::unique_ptr<T, deleter>;

/// A producer or consumer. Releasing the last reference joins librdkafka's threads, which can wait
/// for a name server. All objects that were made from the handle must be destroyed before that.
using handle = std::shared_ptr<rd_kafka_t>;

/// Adds callbacks to a handle's configuration. The function lives as long as the handle, so the
/// callbacks may use what it has captured.
using handle_setup = std::function<void(rd_kafka_conf_t*)>;

/// The handle reports through events, and logs nothing. Fails with `invalid`.
result<handle> make_handle(rd_kafka_type_t type, const property_list& properties,
                           const handle_setup& setup = {});
/// A handle for the queue's servers. `to.group` must be set.
result<handle> connect(const queue_config& to, rd_kafka_type_t type,
                       const handle_setup& setup = {});
/// Reads the password again, for the handle's next connections.
void reload_password(rd_kafka_t* client, const queue_config& to);

/// Partitions of one topic, with offsets.
class partition_list {
 public:
  /// `topic` must outlive the list.
  explicit partition_list(const std::string& topic)
      : topic_(topic.c_str()), list_(rd_kafka_topic_partition_list_new(0)) {}

  void add(std::int32_t partition, std::int64_t offset = RD_KAFKA_OFFSET_INVALID,
           const std::string& metadata = {});
  bool empty() const noexcept { return list_->cnt == 0; }
  rd_kafka_topic_partition_list_t* get() const noexcept { return list_.get(); }

 private:
  const char* topic_;
  owned<rd_kafka_topic_partition_list_t> list_;
};

/// Empty for a null list.
std::span<const rd_kafka_topic_partition_t> entries(const rd_kafka_topic_partition_list_t* list);

/// Calls a function once when there is something to poll. Thread-safe.
class notifier {
 public:
  /// Signals whenever `queue` stops being empty. The notifier must outlive the queue.
  void watch(rd_kafka_queue_t* queue);
  /// Calls `then` at once if a signal has arrived since the last call. `then` must not use
  /// librdkafka, because it can run under the lock of a queue.
  void wait(std::function<void()> then);
  void signal();
  /// After this returns, the function is not running and has been destroyed.
  void cancel();

 private:
  std::mutex mutex_;
  std::function<void()> then_;
  bool signalled_ = false;
};

/// The header with the hashes of a message's field names.
inline constexpr const char* names_header = "coppice-fields";
inline constexpr const char* event_header = "coppice-event";
inline constexpr const char* trace_header = "traceparent";
inline constexpr const char* deferral_header = "coppice-deferral";

}  // namespace coppice::detail::kafka
