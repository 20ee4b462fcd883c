// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/watch_private.hpp>

#include <coppice/runtime/engines/etcd/layout_private.hpp>

#include <boost/json/parse.hpp>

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
  const std::string request = R"({"create_request":{"fragment":true,"key":")" + base64(prefix) +
                              R"(","range_end":")" + base64(etcd_keys::end_of(prefix)) + "\"}}";
  const error ended =
      line_.stream("watch", request, [this](std::string_view bytes) { return on_bytes(bytes); });
  fail(ended.why()->what);
}

/// The gateway sends one message per line.
bool etcd_watch::on_bytes(std::string_view bytes) {
  for (std::size_t end = bytes.find('\n'); end != std::string_view::npos; end = bytes.find('\n')) {
    message_ += bytes.substr(0, end);
    bytes.remove_prefix(end + 1);
    if (!message_.empty() && !on_message(message_)) return false;
    message_.clear();
  }
  message_ += bytes;
  return message_.size() <= max_watch_bytes || fail("a message is too large");
}

bool etcd_watch::on_message(const std::string& text) {
  boost::system::error_code malformed;
  const boost::json::value message = boost::json::parse(text, malformed);
  const boost::json::value& body = part_of(message, "result");
  if (!body.is_object())
    return fail("unexpected message: " +
                std::string{text_of(part_of(message, "error"), "message")});
  if (number_of(body, "compact_revision") != 0) return fail("it fell behind a compaction");
  if (is_true(body, "canceled")) return fail(std::string{text_of(body, "cancel_reason")});

  std::unique_lock lock{mutex_};
  if (!changed_.wait(lock, line_.stop, [this] { return pending_bytes_ < max_watch_bytes; }))
    return false;
  started_ = true;
  for (const boost::json::value& e : list_of(body, "events")) {
    const boost::json::value& key_value = part_of(e, "kv");
    pending_.events.push_back({.entry = entry_of(key_value),
                               .created = number_of(key_value, "version") == 1,
                               .deleted = text_of(e, "type") == "DELETE"});
  }
  pending_.partial = is_true(body, "fragment");
  pending_bytes_ += text.size();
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
