// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/trace_span.hpp>

#include <utility>

#include <coppice/actors/detail/actor_tail_private.hpp>
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

namespace {

constexpr std::size_t longest_span_text = 512;

trace_span* make_sibling(const trace_span& of) {
  auto* const x = new trace_span{of.owner, of.origin};
  x->record.kind = x->entry_kind = of.entry_kind;
  x->record.name = of.record.name;
  return x;
}

}  // namespace

trace_span::trace_span(std::shared_ptr<tracer> by, const trace_context& from) noexcept
    : owner(std::move(by)), origin(from) {
  mark_sent();
}

trace_span::~trace_span() = default;

trace_context trace_span::context() const noexcept {
  const deferral_tag tag = begun ? deferral_tag{} : origin.deferral;
  if (!is_in_trace()) return {.deferral = tag};
  const auto depth = static_cast<std::uint8_t>(origin.depth + (begun ? 1 : 0));
  return {origin.trace, id != 0 ? id : origin.parent, origin.sampled, depth,
          tag,          origin.has_random_id,         origin.state};
}

void trace_span::fail(std::string_view outcome, const cause_ptr& why, const cell* at) {
  if (tailed) tailed->fail(outcome);
  if (!origin.sampled || record.has_failed()) return;
  record.outcome = outcome;
  if (why) record.cause = clipped(to_string(why), longest_span_text);
  if (record.actor.empty()) record.actor = at ? at->path() : why ? why->where : std::string{};
}

void trace_span::end_tailed_turn(std::string_view failure) noexcept {
  if (!tailed) return;
  tailed->fail(failure);
  tailed->report(record.name);
  tailed.reset();
}

void trace_span::mark_sent() noexcept {
  if (origin.sampled) sent = owner->now();
}

void trace_span::mark_handled() noexcept {
  if (origin.sampled) handled = owner->now();
}

void trace_span::annotate(std::string_view key, std::string_view value) {
  if (origin.sampled) record.attributes.push_back({key, clipped(value, longest_span_text)});
}

void trace_span::annotate(std::string_view key, std::int64_t value) {
  if (origin.sampled) record.attributes.push_back({key, value});
}

void fail_span(trace_span& x, errc code, const cause_ptr& why) noexcept { x.fail(name(code), why); }

void retain_span(trace_span* x) noexcept { x->references.fetch_add(1, std::memory_order_relaxed); }

void release_span(trace_span* x) noexcept {
  if (x->references.fetch_sub(1, std::memory_order_acq_rel) == 1) delete x;
}

trace_span* make_child_span(const trace_span& parent, const event_type& event) noexcept {
  trace_context from = parent.context();
  if (from.depth >= max_trace_depth) from = {.deferral = from.deferral};
  if (from == trace_context{}) return nullptr;
  parent.children.fetch_add(1, std::memory_order_relaxed);
  auto* const x = new trace_span{parent.owner, from};
  x->record.kind = x->entry_kind = parent.begun ? span_kind::internal : parent.entry_kind;
  if (from.sampled) x->record.name = event.wire_name.empty() ? event.type_name : event.wire_name;
  return x;
}

void end_span(trace_span* x) noexcept {
  x->end_tailed_turn();
  if (x->turn_times || (x->origin.sampled && (x->begun || x->record.has_failed())))
    x->owner->finish(*x);
  release_span(x);
}

void begin_span(owned_span& x, const cell& at) {
  if (x->begun) {
    if (x->actor_number == at.number() && x->incarnation == at.incarnation()) return;
    x->fail("retried", nullptr);
    x = owned_span{make_sibling(*x)};
  }
  x->begun = x->origin.sampled || x->turn_times ? at.home().time() : trace_span::time_point{};
  x->actor_number = at.number();
  x->incarnation = at.incarnation();
  if (!x->origin.sampled) return;
  x->id = x->owner->new_id();
  x->record.actor = at.path();
  x->record.actor_class = at.type().name;
}

std::optional<trace_context> current_context() noexcept {
  if (!current_span || !current_span->is_in_trace()) return std::nullopt;
  return current_span->context();
}

std::string current_packed_context() {
  if (!current_span) return {};
  const trace_context context = current_span->context();
  current_span->children.fetch_add(1, std::memory_order_relaxed);
  return pack_context(context);
}

std::string current_trace_id() {
  const auto context = current_context();
  return context ? hex_of(context->trace) : std::string{};
}

std::string current_traceparent() {
  const auto context = current_context();
  return context && context->parent != 0 ? to_traceparent(*context) : std::string{};
}

}  // namespace coppice::detail
