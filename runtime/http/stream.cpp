// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/stream.hpp>

#include <coppice/runtime/http/connection_buffers_private.hpp>

#include <algorithm>
#include <limits>
#include <utility>

namespace coppice::http {

stream::stream(stream_format format, std::size_t capacity) : format_(format), capacity_(capacity) {}

void stream::append(std::string_view record) {
  // Otherwise the line's end would double the allocation for a large record.
  waiting_.reserve(waiting_.size() + record.size() + sizeof "data: \n\n");
  if (format_ == stream_format::event_stream) waiting_ += "data: ";
  waiting_ += record;
  waiting_ += format_ == stream_format::event_stream ? "\n\n" : "\n";
}

void stream::tell_gap() {
  if (lost_ > 0) append("{\"lost\":" + std::to_string(std::exchange(lost_, 0)) + '}');
}

void stream::count_waiting() {
  if (buffers_) buffers_->set(connection_buffers::part::records, waiting_.capacity());
}

void stream::discard_waiting() {
  std::string{}.swap(waiting_);  // an assignment would keep its memory
  count_waiting();
}

bool stream::push(std::string_view record) {
  std::unique_lock lock{guard_};
  if (ended_ || detached_ || is_abandoned_) return false;
  const std::size_t used = waiting_.size() + in_flight_;
  // A producer may push all its records before its response has reached the connection.
  const bool has_spare = !wake_ && capacity_ == default_capacity;
  if (used > 0 && used + record.size() > capacity_ + (has_spare ? detail::spare_output_bytes : 0)) {
    ++lost_;
    has_gap_ = true;
    return false;
  }
  tell_gap();
  append(record);
  finish_push(std::move(lock));
  return true;
}

void stream::finish_push(std::unique_lock<std::mutex> lock) {
  // Under the lock: after `detach` has returned nobody is woken any more.
  if (wake_ && in_flight_ == 0) wake_();
  count_waiting();
  const std::shared_ptr<connection_buffers> buffers = buffers_;
  lock.unlock();
  if (buffers) buffers->enforce();
}

void stream::allow_gaps() {
  const std::lock_guard lock{guard_};
  allows_gaps_ = true;
}

/// The client of an event stream reconnects after any end.
bool stream::is_incomplete() const {
  const std::lock_guard lock{guard_};
  return has_gap_ && !allows_gaps_ && format_ != stream_format::event_stream;
}

void stream::end() { interrupt(); }

bool stream::interrupt() {
  const std::lock_guard lock{guard_};
  const bool had_ended = std::exchange(ended_, true);
  if (wake_ && in_flight_ == 0) wake_();
  return !had_ended;
}

void stream::abandon() {
  const std::lock_guard lock{guard_};
  is_abandoned_ = !wake_;
}

void stream::disconnect() {
  const std::lock_guard lock{guard_};
  ended_ = disconnect_ = true;
  discard_waiting();
  lost_ = 0;
  if (wake_) wake_();
}

bool stream::wants_disconnect() const {
  const std::lock_guard lock{guard_};
  return disconnect_;
}

bool stream::closed() const {
  std::lock_guard lock{guard_};
  return ended_ || detached_ || is_abandoned_;
}

bool stream::caught_up() const {
  std::lock_guard lock{guard_};
  return waiting_.empty() && in_flight_ == 0;
}

void stream::attach(std::size_t capacity, std::size_t spare_bytes,
                    std::shared_ptr<connection_buffers> buffers, std::function<void()> wake) {
  std::lock_guard lock{guard_};
  capacity_ = capacity_ == default_capacity ? capacity : std::max(capacity_, capacity);
  // A program may pass the largest value to mean no limit.
  capacity_ = std::min(capacity_, std::numeric_limits<std::size_t>::max() / 2) + spare_bytes;
  is_abandoned_ = false;
  wake_ = std::move(wake);
  buffers_ = std::move(buffers);
  count_waiting();
}

void stream::detach() {
  std::lock_guard lock{guard_};
  detached_ = true;
  wake_ = nullptr;
  discard_waiting();
  buffers_ = nullptr;
}

std::string stream::take() {
  std::lock_guard lock{guard_};
  tell_gap();
  in_flight_ = waiting_.size();
  std::string taken = std::exchange(waiting_, {});
  count_waiting();
  return taken;
}

void stream::written_but(std::size_t bytes) {
  const std::lock_guard lock{guard_};
  if (bytes > 0) in_flight_ = std::min(in_flight_, bytes);
}

void stream::written() {
  std::lock_guard lock{guard_};
  in_flight_ = 0;
}

bool stream::at_end() const {
  std::lock_guard lock{guard_};
  return ended_ && waiting_.empty() && lost_ == 0;
}

}  // namespace coppice::http
