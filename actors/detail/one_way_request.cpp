// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/one_way_request.hpp>

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/deadline.hpp>

#include <utility>

namespace coppice::detail {

one_way_request::one_way_request(node* event, tick now) noexcept
    : request(std::move(static_cast<traced_node*>(event)->trace)),
      record_{.destroy = &discard,
              .event = event->type->event,
              .kind = node_kind::request,
              .fail = &fail_with,
              .weight = event->type->weight ? &weight : nullptr,
              .hash = event->type->hash ? &hash : nullptr,
              .bytes = event->type->bytes ? &bytes : nullptr},
      event_(event) {
  type = &record_;
  until = now + longest_wait.count();
  one_way = true;
}

one_way_request::~one_way_request() { destroy(event_); }

void one_way_request::discard(node* x) noexcept {
  auto* const self = static_cast<one_way_request*>(x);
  if (self->record_.kind == node_kind::reply) return delete self;
  self->succeed();
  answer(self);
}

void one_way_request::fail_with(request* x, errc code, cause_ptr because) noexcept {
  auto* const self = static_cast<one_way_request*>(x);
  if (self->trace) fail_span(*self->trace, code, because);
  self->record_.kind = node_kind::reply;
  self->status = code;
  self->why_ = std::move(because);
}

std::uint32_t one_way_request::weight(const node* x) noexcept { return weight_of(of(x).event()); }

std::uint64_t one_way_request::hash(const node* x) {
  return of(x).event_->type->hash(of(x).event_);
}

std::size_t one_way_request::bytes(const node* x) noexcept {
  return sizeof(one_way_request) + of(x).event_->type->bytes(of(x).event_);
}

}  // namespace coppice::detail
