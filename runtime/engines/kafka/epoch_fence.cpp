// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/epoch_fence_private.hpp>

#include <coppice/runtime/engines/kafka/producer_log_private.hpp>

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace coppice::detail::kafka {

namespace {

constexpr const char* interceptor_name = "coppice-epoch-fence";

epoch_fence& as_fence(void* opaque) { return *static_cast<epoch_fence*>(opaque); }

/// Runs on the thread that ends the record, so a drain cannot finish before it.
rd_kafka_resp_err_t release_record(rd_kafka_t*, rd_kafka_message_t* record, void* fence) {
  as_fence(fence).release(reinterpret_cast<std::uint64_t>(record->_private));
  return RD_KAFKA_RESP_ERR_NO_ERROR;
}

rd_kafka_resp_err_t intercept_reports(rd_kafka_t* client, const rd_kafka_conf_t*, void* fence,
                                      char*, std::size_t) {
  return rd_kafka_interceptor_add_on_acknowledgement(client, interceptor_name, &release_record,
                                                     fence);
}

}  // namespace

void epoch_fence::install(rd_kafka_conf_t* conf) {
  rd_kafka_conf_set_opaque(conf, this);
  rd_kafka_conf_set(conf, "debug", producer_log_contexts, nullptr, 0);
  rd_kafka_conf_set_log_cb(
      conf, [](const rd_kafka_t* client, int, const char* facility, const char* line) {
        if (client) as_fence(rd_kafka_opaque(client)).on_log(facility, line);
      });
  rd_kafka_conf_set_connect_cb(
      conf, [](int socket, const sockaddr* address, int size, const char*, void* self) {
        return as_fence(self).connect_socket(socket, address, size);
      });
  rd_kafka_conf_set_closesocket_cb(
      conf, [](int socket, void* self) { return as_fence(self).close_socket(socket); });
  rd_kafka_conf_interceptor_add_on_new(conf, interceptor_name, &intercept_reports, this);
}

bool epoch_fence::admit(std::uint64_t number) {
  const std::lock_guard lock{mutex_};
  if (state_ != state::open) return false;
  ++held_;
  latest_ = number;
  highest_admitted_ = std::max(highest_admitted_, number);
  return true;
}

void epoch_fence::withdraw() {
  const std::lock_guard lock{mutex_};
  if (std::exchange(latest_, std::nullopt)) --held_;
}

void epoch_fence::release(std::uint64_t number) {
  const std::lock_guard lock{mutex_};
  --held_;
  if (latest_ == number) latest_.reset();
}

void epoch_fence::reopen() {
  const std::lock_guard lock{mutex_};
  if (state_ == state::raised) state_ = state::open;
}

epoch_fence::state epoch_fence::current() const {
  const std::lock_guard lock{mutex_};
  return state_;
}

bool epoch_fence::has_seen_epoch() const {
  const std::lock_guard lock{mutex_};
  return has_seen_epoch_;
}

bool epoch_fence::may_hide_append(std::int32_t partition, std::uint64_t number) const {
  const std::lock_guard lock{mutex_};
  const auto found = uncertain_up_to_.find(partition);
  return found != uncertain_up_to_.end() && number <= found->second;
}

std::set<std::int32_t> epoch_fence::take_lacking_replicas() {
  const std::lock_guard lock{mutex_};
  return std::exchange(lacking_replicas_, {});
}

void epoch_fence::on_log(std::string_view facility, std::string_view line) {
  if (const auto failed = parse_batch_error(facility, line)) {
    const std::lock_guard lock{mutex_};
    if (failed->hides_append) uncertain_up_to_[failed->partition] = highest_admitted_;
    if (failed->lacks_replicas) lacking_replicas_.insert(failed->partition);
  } else if (const auto step = parse_epoch_step(facility, line); step == epoch_step::assigned) {
    on_assigned();
  } else if (step == epoch_step::draining) {
    const std::lock_guard lock{mutex_};
    if (state_ != state::closed) state_ = state::draining;
  }
}

/// librdkafka logs the line under the lock that its broker threads need to read the epoch. No
/// request with the new epoch exists before this returns.
void epoch_fence::on_assigned() {
  std::unique_lock lock{mutex_};
  if (!std::exchange(has_seen_epoch_, true) || state_ == state::closed) return;
  state_ = held_ == 0 ? state::raised : state::closed;
  if (state_ == state::closed)
    for (const int socket : sockets_) ::shutdown(socket, SHUT_RDWR);
  lock.unlock();
  changes_.signal();
}

/// Returns 0 or an error number. The socket does not block.
int epoch_fence::connect_socket(int socket, const sockaddr* address, int size) {
  const std::lock_guard lock{mutex_};
  if (state_ == state::closed) return ECONNABORTED;
  sockets_.insert(socket);
  if (::connect(socket, address, static_cast<socklen_t>(size)) == 0) return 0;
  return errno == EINPROGRESS ? 0 : errno;
}

int epoch_fence::close_socket(int socket) {
  std::unique_lock lock{mutex_};
  sockets_.erase(socket);
  lock.unlock();
  return ::close(socket);
}

}  // namespace coppice::detail::kafka
