// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/watch_private.hpp>

#include <coppice/runtime/engines/etcd/layout_private.hpp>

#include <utility>

namespace coppice::store {

namespace {

/// The limit for one message, and for the events that wait to be taken.
constexpr std::size_t max_watch_bytes = std::size_t{24} << 20;

}  // namespace

etcd_watch::etcd_watch(const server_options& options, const std::string& server,
                       const std::string& prefix)
    : line_(options, server),
      thread_([this, prefix](const std::stop_token& stop) { run(stop, prefix); }) {}

result<void> etcd_watch::wait_until_started(std::chrono::milliseconds timeout) {
  std::unique_lock lock{mutex_};
  changed_.wait_for(lock, timeout, [this] { return started_ || failure_; });
  if (failure_) return *failure_;
  if (!started_) return error{errc::disconnected, "etcd did not start a watch in time"};
  return {};
}

result<etcd_watch::batch> etcd_watch::take(std::chrono::milliseconds timeout) {
  std::unique_lock lock{mutex_};
  changed_.wait_for(lock, timeout, [this] { return !pending_.events.empty() || failure_; });
  if (failure_) return *failure_;
  pending_bytes_ = 0;
  changed_.notify_all();
  return batch{std::exchange(pending_.events, {}), pending_.partial};
}

void etcd_watch::run(const std::stop_token& stop, const std::string& prefix) {
  line_.stop = stop;
  line_.max_response_bytes = max_watch_bytes;
  namespace field = etcd_field::watch_request;
  etcd_request create;
  create.text(field::key, prefix).text(field::range_end, etcd_keys::end_of(prefix));
  create.number(field::fragment, 1);
  const error ended =
      line_.stream("Watch/Watch", etcd_request{}.text(field::create, create.bytes).bytes,
                   [this](const etcd_message& message) { return on_message(message); });
  fail(ended.why()->what);
}

bool etcd_watch::on_message(const etcd_message& message) {
  namespace field = etcd_field::watch_response;
  if (!message.is_well_formed()) return fail("a message is malformed");
  if (message.number(field::compact_revision) != 0) return fail("it fell behind a compaction");
  if (message.flag(field::canceled)) return fail(std::string{message.text(field::cancel_reason)});

  std::unique_lock lock{mutex_};
  if (!changed_.wait(lock, line_.stop, [this] { return pending_bytes_ < max_watch_bytes; }))
    return false;
  started_ = true;
  for (const etcd_message& e : message.parts(field::events)) {
    const etcd_message key_value = e.part(etcd_field::event::kv);
    pending_.events.push_back({.entry = entry_of(key_value),
                               .created = key_value.number(etcd_field::key_value::version) == 1,
                               .deleted = e.flag(etcd_field::event::is_deletion)});
  }
  pending_.partial = message.flag(field::fragment);
  pending_bytes_ += message.bytes().size();
  changed_.notify_all();
  return true;
}

/// Keeps the first reason. Returns false, which ends the stream.
bool etcd_watch::fail(const std::string& reason) {
  const std::lock_guard lock{mutex_};
  if (!failure_) failure_ = error{errc::disconnected, "the watch on etcd ended: " + reason};
  changed_.notify_all();
  return false;
}

}  // namespace coppice::store
