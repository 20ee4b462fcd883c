// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/detail/leftover_private.hpp>

#include <utility>

namespace coppice::detail {

group::group(const supervisor_place& where, builder build, const pool_setup& options)
    : supervisor(where, std::move(build)), router_(new router{*this, options}) {
  overlap_children();
}

group::~group() = default;

void group::on(start_child_call call, reply_slot<child_address> slot) {
  const start_child_call refused = std::move(call);
  slot.answer(error{errc::invalid,
                    "a group's spec fixes its number of replicas: add '" + refused.spec.id +
                        "' outside the group",
                    path()});
}

done group::on(group_peers&& elsewhere) {
  router_->update_nodes(std::move(elsewhere));
  return {};
}

group_state group::on(const get_group_state&) { return router_->state(); }

host_report group::on(const placement_check& check) { return router_->placed().on_check(check); }

result<transfer_receipt> group::on(const transfer_page& page) { return router_->on_transfer(page); }

/// Calls the supervisor last, because that may destroy this object.
void group::child_report(control_node& report) {
  if (report.type == &group_news::type_record) {
    auto& news = static_cast<group_news&>(report);
    const routed_request x = std::exchange(news.returned, {});
    if (x.what) router_->came_back(x, news.from_place);
    else router_->answered(news.from_place);
    return;
  }
  if (report.type == &leftover::type_record) {  // from a `cluster::group` ref
    for (node*& x = static_cast<leftover&>(report).messages; x;)
      router_->hold(std::exchange(x, x->next));
    return router_->serve();
  }
  if (report.report == report_kind::started) router_->serve();
  else if (report.report != report_kind::go_on && report.report != report_kind::constructed)
    report.from->tell(control::give_back);
  supervisor::child_report(report);
}

dispatch_result group::take(node* x) {
  if (x->type->kind == node_kind::event) {
    router_->route_event(x);
    return dispatch_result::kept;
  }
  request* const r = cell_->detach_in_hand();
  r->stage = request_stage::waiting;  // no replica has received it yet
  router_->route_event(r);
  return dispatch_result::kept;
}

}  // namespace coppice::detail
