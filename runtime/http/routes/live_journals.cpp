// SPDX-License-Identifier: BSD-3-Clause
// The clients that follow a journal. Each reads the store after a hint, and now and then in case
// one was lost.
#include <coppice/runtime/http/routes/live_clients_private.hpp>

#include <coppice/runtime/durable/rows/journal_feed_private.hpp>
#include <coppice/runtime/http/client_link_private.hpp>

namespace coppice::http {

struct live_clients::hint_box {
  std::mutex mutex;
  std::vector<subject> all;
  bool has_missed = false;
};

void live_clients::observe_journal(std::size_t route) {
  if (!hints_) hints_ = std::make_shared<hint_box>();
  all_[route].feed.hints->observe(&all_[route], [box = hints_, route, tell = notifier()](
                                                    const std::vector<std::uint64_t>& keys) {
    constexpr std::size_t max_hints = 100'000;
    const std::lock_guard lock{box->mutex};
    box->has_missed = box->has_missed || keys.empty();
    if (box->all.size() >= max_hints) return;
    if (box->all.empty()) tell({detail::client_notice::kind::appended});
    for (const std::uint64_t key : keys) box->all.emplace_back(route, key);
  });
}

void live_clients::take_hints() {
  std::unique_lock lock{hints_->mutex};
  const std::vector<subject> all = std::exchange(hints_->all, {});
  const bool has_missed = std::exchange(hints_->has_missed, false);
  lock.unlock();
  if (has_missed)
    for (const auto& [of, id] : followers_) want_read(clients_.at(id));
  for (const subject& x : all)
    for (auto at = followers_.lower_bound({x, 0}); at != followers_.end() && at->first == x; ++at)
      want_read(clients_.at(at->second));
}

void live_clients::want_read(client& c) {
  c.may_have_more = true;
  c.read_at = 0;
  if (c.opening && c.renew_at != 0) return;  // the actor may still refuse it
  const auto output = c.output.lock();
  if (output && detail::client_link::has_room(*output) && !std::exchange(c.is_reading, true))
    readers_.push_back(c.id);
}

void live_clients::start_reads() {
  constexpr std::size_t max_reads = 64;
  // An ask that fails at once calls back from within this loop.
  if (std::exchange(is_starting_reads_, true)) return;
  for (; !readers_.empty() && reads_ < max_reads; readers_.pop_front()) {
    client* const c = find(readers_.front());
    if (!c || !c->cursor) continue;
    const detail::route& route = all_[c->route];
    c->may_have_more = false;
    ++reads_;
    route.feed.read(here_, route.feed.source, c->cursor->next_read(c->feed_key),
                    route.deadline.count(), [this, id = c->id](result<detail::json_page> page) {
                      --reads_;
                      if (client* const to = find(id)) on_page(*to, std::move(page));
                      start_reads();
                    });
  }
  is_starting_reads_ = false;
}

void live_clients::on_page(client& c, result<detail::json_page> page) {
  constexpr std::uint16_t cannot_resume = 4410;
  constexpr detail::tick shortest_poll_ms = 5'000, poll_ms_per_follower = 2;
  c.is_reading = false;
  c.read_at = here_.now() + retry_ms;
  // Another node may have a build that can read the entries.
  if (!page && (c.opening || page.error().code() == errc::invalid)) return refuse(c, page.error());
  const auto output = c.output.lock();
  if (!page || !output || !c.cursor) return;
  journal_cursor& cursor = *c.cursor;
  const auto push = [&](const std::string& frame, const std::string& event) {
    detail::client_link::push(*output, is_socket(c) ? frame : event);
  };
  if (const char* const why = cursor.check(*page)) {
    const std::string json = R"({"gone":")" + std::string{why} + "\"}";
    push(json, json + "\nevent: gone\nretry: 60000");
    return close(c, cannot_resume);
  }
  if (c.opening)
    push(R"({"id":")" + cursor.id() + "\"}", "{}\nevent: position\nid: " + cursor.id());
  for (const detail::json_page::entry& entry : page->entries) {
    cursor.pass(entry);
    const std::string id = cursor.id();
    push(R"({"event":)" + entry.json + R"(,"id":")" + id + "\"}", entry.json + "\nid: " + id);
  }
  c.read_at =
      here_.now() + std::max(shortest_poll_ms, poll_ms_per_follower * std::ssize(followers_));
  c.may_have_more = c.may_have_more || page->has_more;
  if (c.opening && all_[c.route].presence) return announce(c);  // a refusal discards the output
  if (c.may_have_more) want_read(c);
  accept(c);
}

}  // namespace coppice::http
