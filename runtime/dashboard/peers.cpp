// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/peers_private.hpp>

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/dashboard/responder_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <mutex>
#include <utility>

namespace coppice::dashboard {

namespace {

node_reply reply_for_failure(const std::string& node, const error& failure) {
  switch (failure.code()) {
    case errc::denied:
      return error_reply(403, "node " + node + " does not allow this node to see or do this",
                         "use the dashboard of a node with the role `admin`, or of that node");
    case errc::timeout:
    case errc::expired: return error_reply(504, "node " + node + " did not answer in time");
    default: return error_reply(502, "node " + node + " did not answer: " + failure.message());
  }
}

node_reply checked_reply(const std::string& node, const result<node_reply>& reply) {
  if (!reply) return reply_for_failure(node, reply.error());
  if (reply->status < 200 || reply->status > 599)
    return error_reply(502, "node " + node + " replied with an invalid status");
  return {reply->status, http::to_utf8(reply->body)};
}

}  // namespace

/// Shared with the actor, which may outlive the dashboard. The pointers are null then.
struct peers::shared_state {
  std::string node;  ///< this one
  std::mutex mutex;
  coppice::wire::exchange* actors = nullptr;
  responder* here = nullptr;
  timeline_recorder* timeline = nullptr;
};

struct peers::outgoing {
  std::string node;
  node_request request;
  reply_handler done;
  static constexpr auto priority = detail::never_shed;
};

class peers::messenger final
    : public actor<peer_summary, peer_read, peer_admin, outgoing, member_changed> {
 public:
  explicit messenger(std::shared_ptr<shared_state> state) : state_(std::move(state)) {}

  void on(peer_summary, reply_slot<node_reply> slot) { execute({"summary"}, std::move(slot)); }

  void on(peer_read read, reply_slot<node_reply> slot) {
    if (needs_admin(read.request)) slot.answer(error_reply(403, "this needs the role `admin`"));
    else execute(std::move(read.request), std::move(slot));
  }

  void on(peer_admin admin, reply_slot<node_reply> slot) {
    execute(std::move(admin.request), std::move(slot));
  }

  void on(outgoing next) {
    std::unique_lock lock{state_->mutex};
    if (!state_->actors) return;
    const auto there = state_->actors->address(next.node + ":/coppice.dashboard");
    lock.unlock();
    if (!there) return next.done(reply_for_failure(next.node, there.error()));
    const auto to = detail_ref::make<ref<peer_summary, peer_read, peer_admin>>(there->get());
    auto finish = [node = next.node, done = std::move(next.done)](const result<node_reply>& reply) {
      done(checked_reply(node, reply));
    };
    if (next.request.route == "summary")
      ask(to, peer_summary{}, request_timeout).then(std::move(finish));
    else if (needs_admin(next.request))
      ask(to, peer_admin{std::move(next.request)}, request_timeout).then(std::move(finish));
    else ask(to, peer_read{std::move(next.request)}, request_timeout).then(std::move(finish));
  }

  void on(const member_changed& change) {
    const std::lock_guard lock{state_->mutex};
    if (!state_->timeline || change.to == opinion::unknown) return;
    const std::string status =
        change.to == opinion::left
            ? change.reason.substr(change.reason.find(' ') + 1)  // after the name: "has left: ..."
            : "is " + std::string{name(change.to)} + ": " + change.reason;
    state_->timeline->add(event_kind::member, change.node,
                          change.node == state_->node ? "has started" : status);
  }

 private:
  void execute(node_request request, reply_slot<node_reply> slot) {
    const std::lock_guard lock{state_->mutex};
    if (!state_->here) return;
    state_->here->submit(std::move(request),
                         [waiting = std::make_shared<reply_slot<node_reply>>(std::move(slot))](
                             node_reply reply) { waiting->answer(std::move(reply)); });
  }

  const std::shared_ptr<shared_state> state_;
};

peers::peers(cluster_shell& cluster, responder& here, timeline_recorder& timeline)
    : state_(std::make_shared<shared_state>()) {
  if (cluster.options().nodes.size() < 2) return;
  state_->node = cluster.options().node;
  state_->actors = &cluster.actors();
  state_->here = &here;
  state_->timeline = &timeline;
  const auto address = cluster.home().spawn<messenger>({.id = "coppice.dashboard"}, state_);
  messenger_ = detail::cell_ptr{detail_ref::get(address)};
  cluster.follow(address);
}

peers::~peers() {
  const std::lock_guard lock{state_->mutex};
  state_->actors = nullptr;
  state_->here = nullptr;
  state_->timeline = nullptr;
}

void peers::submit(const std::string& node, node_request request, reply_handler done) const {
  messenger_->send(new detail::event_node<outgoing>({node, std::move(request), std::move(done)}));
}

}  // namespace coppice::dashboard
