// SPDX-License-Identifier: BSD-3-Clause
// Requests that return to their senders without a reply: their node is lost, silent or bypassed.
#include <coppice/runtime/wire/exchange_private.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::wire {

using detail::request;

/// Keeps the reply to a recalled request, for as long as its group retries that request elsewhere.
class actor_session::late_reply final : public detail::recalled_attempt {
 public:
  explicit late_reply(actor_session& of) : session_(&of) {}

  bool await_reply(request* x) noexcept override {
    const std::lock_guard lock{session_->mutex_};
    const auto found = session_->recalled_.find(correlation);
    if (found == session_->recalled_.end()) return false;
    found->second.is_awaited = true;
    const bool is_added = session_->pending_.emplace(correlation, x).second;
    session_->one_way_pending_ += is_added && x->one_way ? 1 : 0;
    return is_added;
  }

  std::uint32_t correlation = 0;

 private:
  const actor_session_ptr session_;
};

/// Fails requests whose node is lost, in the order in which they were sent: some are retried
/// elsewhere.
void actor_session::give_up(std::vector<std::pair<std::uint32_t, request*>> all,
                            const cause_ptr& because) {
  std::sort(all.begin(), all.end());
  for (const auto& [number, x] : all) {
    x->stage = detail::request_stage::lost;
    detail::answer_failed(x, errc::disconnected, because);
  }
}

template <class F>
void actor_session::give_back_if(F is_returned, std::string_view why) {
  std::vector<std::pair<std::uint32_t, request*>> lost;
  {
    const std::lock_guard lock{mutex_};
    std::erase_if(pending_, [&](const auto& p) {
      detail::answer_sink* const sink = p.second->sink();
      if (!sink || !is_returned(*sink, p.first, *p.second)) return false;
      lost.push_back(p);
      note_arrival(*p.second, false);
      one_way_pending_ -= p.second->one_way ? 1 : 0;
      return true;
    });
  }
  give_up(std::move(lost), make_cause(std::string{why}));
}

void actor_session::give_back(std::string_view why) {
  give_back_if([](const detail::answer_sink& sink, std::uint32_t,
                  const request& x) { return sink.sends_again(x); },
               why);
}

void actor_session::recall(const cell& group, std::string_view why) {
  auto next = std::make_shared<late_reply>(*this);
  give_back_if(
      [&](detail::answer_sink& sink, std::uint32_t correlation, const request& x) {
        if (recalled_.contains(correlation) || !sink.begin_recall(x, group, next)) return false;
        next->correlation = correlation;
        recalled_[correlation].attempt = std::exchange(next, std::make_shared<late_reply>(*this));
        return true;
      },
      why);
}

void actor_session::keep_late_reply(std::uint32_t correlation, std::span<const std::byte> fields) {
  const std::lock_guard lock{mutex_};
  const auto found = recalled_.find(correlation);
  if (found == recalled_.end()) return;
  draft again{message_kind::reply, this};
  again.unsigned_integer(correlation);
  again.raw(fields);
  found->second.reply.assign(again.bytes().begin(), again.bytes().end());
}

request* actor_session::withdraw_for_failure(std::uint32_t correlation) {
  {
    const std::lock_guard lock{mutex_};
    recalled_.erase(correlation);
  }
  return withdraw(correlation);
}

/// Only the receiving thread may decode a reply, because it can contain refs.
void actor_session::deliver_late_replies() {
  std::vector<std::vector<std::byte>> due;
  {
    const std::lock_guard lock{mutex_};
    for (auto next = recalled_.begin(); next != recalled_.end();) {
      recalled_request& each = next->second;
      const bool is_due = each.is_awaited && !each.reply.empty();
      const bool is_over =
          each.is_awaited ? !pending_.contains(next->first) : each.attempt.expired();
      if (is_due) due.push_back(std::move(each.reply));
      next = is_due || is_over ? recalled_.erase(next) : std::next(next);
    }
  }
  for (const std::vector<std::byte>& reply : due) message(lane::user, reply);
}

}  // namespace coppice::wire
