// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_feed.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/supervision/groups/node_feed_private.hpp>

namespace coppice::detail {

namespace {

/// Whether the feed's mailbox may have refused messages. `kib`: the weight of the current message.
///
/// A mailbox does not tell its actor what it has refused. But if n messages have filled its bytes,
/// then one of them, times the number of messages from it on, has at least 1 / (1 + ln n) of those
/// bytes. That is more than a sixteenth at any capacity.
bool may_have_overflowed(const cell& feed, std::uint32_t kib) noexcept {
  const std::uint64_t messages = std::uint64_t{feed.depth()} + 1;
  return messages >= lane::max_capacity / 2 ||
         (messages > 1 && messages * kib * 1'024 >= feed.home().mailbox_bytes / 16);
}

}  // namespace

feed_fanout::feed_fanout(cell& here, const std::shared_ptr<topic_context>& topic)
    : here_(here), topic_(topic) {}

feed_fanout::~feed_fanout() { interrupt(); }

void feed_fanout::start() {
  update_listeners();
  topic_->is_feed_interrupted = false;
}

void feed_fanout::update_listeners() {
  listeners_ = topic_->listeners();
  observers_ = topic_->observers();
  announce_feed(here_, is_needed());
}

void feed_fanout::publish(const void* event, std::uint32_t kib,
                          node* (*copy)(const void* event)) const {
  if (may_have_overflowed(here_, kib)) report_missed();
  for (const cell_ptr& listener : listeners_) {
    const deferral_scope forwarded;
    listener->send(copy(event));
  }
  for (const topic_context::observer& call : observers_) call(event);
}

void feed_fanout::report_missed() const {
  for (const topic_context::observer& call : observers_) call(nullptr);
}

void feed_fanout::set_peers(const group_peers& elsewhere) {
  topic_->set_remote_feeds(elsewhere.all);
  if (elsewhere.leaving) {
    interrupt();
    release_feed(here_);
  } else {
    topic_->is_feed_interrupted = false;
  }
}

group_state feed_fanout::state() const noexcept {
  const std::uint32_t count = is_needed() ? 1 : 0;
  return {count, count};
}

bool feed_fanout::is_needed() const noexcept { return !listeners_.empty() || !observers_.empty(); }

void feed_fanout::interrupt() const {
  topic_->is_feed_interrupted = true;
  report_missed();
}

}  // namespace coppice::detail
