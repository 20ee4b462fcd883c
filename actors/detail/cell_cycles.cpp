// SPDX-License-Identifier: BSD-3-Clause
// Cycles of asks. A request lists the callers that wait for it. A sender can only suspect a cycle,
// because a caller may have stopped waiting; the caller itself then decides.
#include <coppice/actors/detail/cell_private.hpp>

#include <algorithm>
#include <optional>
#include <string>

namespace coppice::detail {

namespace {

/// The number of the request by which `who` waits for `r`, or zero if that is unknown. A caller has
/// stopped waiting if a deadline between the two has passed, or if it has no wait left. The waits
/// of an actor in another process are unknown.
std::optional<std::uint32_t> request_of_caller(const cell& who, const request& r) noexcept {
  if (!r.held || (who.waits() == 0 && !who.type().proxy && !who.type().process)) return {};
  tick until = r.until;
  std::optional<std::uint32_t> seq;
  if (r.asker() == &who) seq = r.seq;
  for (const chain_link* l = r.chain; l && !seq; l = l->next) {
    until = std::min(until, l->until);
    if (l->who.get() == &who) seq = l->seq;
  }
  return until > who.now() ? seq : std::nullopt;
}

/// The callers from `first` to the asker of `r`, each followed by an arrow.
std::string callers_since(const cell& first, const request& r) {
  std::string text = r.asker() ? r.asker()->path() + " -> " : "";
  for (const chain_link* l = r.asker() == &first ? nullptr : r.chain; l; l = l->next) {
    text.insert(0, l->who->path() + " -> ");
    if (l->who.get() == &first) break;
  }
  return text;
}

}  // namespace

bool is_waiting_caller(const cell& who, const request& r) noexcept {
  return request_of_caller(who, r).has_value();
}

bool decides_cycle_itself(const cell& who, const request& r) noexcept {
  return request_of_caller(who, r).value_or(0) != 0 && !who.type().proxy && !who.type().process;
}

bool waits_for(const cell& who, const request& r) noexcept {
  if (who.type().is_interleaved && who.type().is_interleaved(r.type->event)) return false;
  return is_waiting_caller(who, r);
}

/// Null: there is no certain cycle. With `may_be_cycle`, a doubtful one is left to the receiver.
cause_ptr cell::cycle_with(const cell& to, const event_type& event, bool* may_be_cycle) const {
  const auto cycle = [this](const std::string& chain) {
    return make_cause("a cycle of asks: " + chain, path());
  };
  if (state() == cell_state::starting && &to == parent_.get() && !is_owned_)
    return cycle(to.path() + " starts " + path() + ", which asks it");
  if (!turn_ || (to.type_->is_interleaved && to.type_->is_interleaved(&event))) return nullptr;
  if (&to == this) return cycle(path() + " -> " + path());
  const request* const r = request_of(turn_);
  if (!r || !is_waiting_caller(to, *r)) return nullptr;
  if (!may_be_cycle || !decides_cycle_itself(to, *r))
    return cycle(callers_since(to, *r) + path() + " -> " + to.path());
  *may_be_cycle = true;
  return nullptr;
}

/// Whether a handler of this actor waits for `r`. A continuation does not block the actor.
bool cell::awaits_reply_to(const request& r) const noexcept {
  const std::optional<std::uint32_t> seq = request_of_caller(*this, r);
  if (!seq || *seq == 0) return seq && !continues_asks_;
  const waiting* const w = find_wait(*seq);
  return w && !w->discard;
}

void cell::refuse_cycles() noexcept {
  if (!turns_) return;
  const auto refuse = [this](request* r) {
    if (!waits_for(*this, *r) || !awaits_reply_to(*r)) return false;
    const cell* const asker = r->asker();
    answer_failed(
        r, errc::cycle,
        asker ? make_cause("a cycle of asks: " + callers_since(*this, *r) + path(), asker->path())
              : make_cause("a cycle of asks: " + path() + " waits for this answer", path()));
    return true;
  };
  remove_waiting_requests(refuse);
}

}  // namespace coppice::detail
