// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/outcome_memory.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/cell.hpp>

#include <cstddef>
#include <utility>
#include <vector>

namespace coppice::detail {

struct outcome_memory::outcome {
  std::uint32_t failures = 0;  ///< before this attempt
  std::weak_ptr<attempt> delivery;
  std::atomic<bool> has_run{false};  ///< publishes the members below
  errc code{};
  cause_ptr why;
  std::vector<std::byte> reply;
};

/// Takes the partition's place as the caller, and deletes itself with the answer.
class outcome_memory::recorder final : public answer_sink {
 public:
  recorder(request& x, std::shared_ptr<outcome> into) noexcept
      : into_(std::move(into)), mark_(x.mark()), asker_(x.redirect(this)) {}

  void answered(request* x) noexcept override {
    into_->code = x->status;
    if (x->failed()) into_->why = x->type->event->wire->failure(x);
    else keep_reply(*x);
    // `later` may not count as a failure, and would then be taken for the next attempt's outcome.
    into_->has_run = x->failed()
                         ? x->final_stage() == request_stage::begun && x->status != errc::later
                         : !into_->reply.empty();
    x->restore(asker_);
    delete this;
    answer(x);
  }
  const call_mark* mark() const noexcept override { return mark_; }

 private:
  /// An activity with a larger reply runs again.
  void keep_reply(const request& x) noexcept {
    constexpr std::size_t max_reply_bytes = 4'096;
    std::vector<std::byte> bytes;
    writer to{bytes};
    x.type->event->wire->encode_reply(&x, to);
    if (to.ok() && bytes.size() <= max_reply_bytes) into_->reply = bytes;
  }

  const std::shared_ptr<outcome> into_;
  const call_mark* const mark_;
  const std::uintptr_t asker_;
};

void outcome_memory::on_open(std::uint32_t partition, bool is_taken, tick now,
                             tick attempt_timeout) {
  constexpr tick conflict_memory_ms = 60'000;
  const std::lock_guard lock{mutex_};
  if (!opened_.insert(partition).second && is_taken)
    active_until_ = now + attempt_timeout + conflict_memory_ms;
}

bool outcome_memory::answer_or_watch(request& x, const message_id& which, std::uint32_t failures,
                                     tick now) {
  constexpr std::size_t max_outcomes = 16'384;
  std::unique_lock lock{mutex_};
  const std::shared_ptr<outcome> known = outcomes_[which];
  const bool has_run = known && known->has_run, is_same = known && known->failures == failures;
  const std::shared_ptr<attempt> earlier = is_same && !has_run ? known->delivery.lock() : nullptr;
  const tick deadline = earlier ? earlier->deadline() : 0;
  if (deadline == 0 && !(has_run && (is_same || known->code == errc{}))) {
    const auto fresh = outcomes_[which] = std::make_shared<outcome>();
    fresh->failures = failures;
    fresh->delivery = x.mark()->delivery;
    if (!known) by_age_.push_back(which);
    for (; by_age_.size() > max_outcomes; by_age_.pop_front()) outcomes_.erase(by_age_.front());
    new recorder{x, fresh};
    return false;
  }
  lock.unlock();
  if (now < deadline) {
    answer_failed(&x, errc::expired, make_cause("its previous delivery is still running"));
    return true;
  }
  x.stage = request_stage::begun;
  reader reply = has_run ? bounded_reader(known->reply) : bounded_reader("");
  if (!has_run)
    answer_failed(&x, errc::timeout,
                  make_cause("the consumer did not reply within the attempt timeout"));
  else if (known->code == errc{} && x.type->event->wire->decode_reply(&x, reply)) answer(&x);
  else answer_failed(&x, known->code == errc{} ? errc::unanswered : known->code, known->why);
  return true;
}

}  // namespace coppice::detail
