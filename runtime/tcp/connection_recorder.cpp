// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/connection_recorder_private.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace coppice::tcp {

namespace {

constexpr std::size_t max_cause_bytes = 600;

detail::metric_series& starts_of(const detail::cell& listener, std::string_view outcome) {
  return listener.home().metrics.own(detail::metric_kind::counter, "coppice_tcp_starts_total",
                                     "Starts of the actors of accepted TCP connections.",
                                     {{"listener", listener.path()}, {"outcome", outcome}});
}

}  // namespace

class connection_recorder::running_connection final : public detail::attachment {
 public:
  running_connection(std::shared_ptr<connection_recorder> to, const detail::cell& actor,
                     socket connection) noexcept
      : to_(std::move(to)), actor_(actor), socket_(std::move(connection)) {
    ++to_->running_;
  }

 private:
  void on_exit(const exit_reason& why) noexcept override {
    --to_->running_;
    const close_reason closed = socket_.why_closed();
    const connection_outcome outcome = outcome_of(closed);
    if (outcome == connection_outcome::served && is_probe(closed, why))
      to_->add(connection_outcome::probed);
    else if (!why.clean())
      to_->add(connection_outcome::crashed, detail::clipped(why.text(), max_cause_bytes));
    else if (outcome == connection_outcome::served) to_->add(outcome);
    else to_->add(outcome, std::string{name(closed)} + " from " + socket_.peer_address());
  }

  bool is_probe(close_reason closed, const exit_reason& why) const {
    if (actor_.handled() == 0)
      return closed == close_reason::peer_closed || closed == close_reason::broken;
    return actor_.handled() == 1 && why.clean() &&
           actor_.accepts(detail::event_type_of<half_closed>);
  }

  const std::shared_ptr<connection_recorder> to_;
  const detail::cell& actor_;
  const socket socket_;
};

/// An actor that sends itself a message can end before this call reaches it. Its exit reason is
/// then lost, so the account's latest crash has to tell. That misses some crashes of a burst.
class connection_recorder::pending_attachment {
 public:
  pending_attachment(std::shared_ptr<connection_recorder> to, detail::cell& actor,
                     socket connection) noexcept
      : to_(std::move(to)), actor_(actor), socket_(std::move(connection)) {}
  pending_attachment(pending_attachment&&) noexcept = default;
  ~pending_attachment() {
    if (!to_) return;
    const auto crashes = actor_.home().failures->latest(detail::failure_type::crash);
    const auto own = std::ranges::find(crashes, actor_.path(), &detail::failure_sample::path);
    if (own == crashes.end()) to_->add(connection_outcome::served);
    else to_->add(connection_outcome::crashed, own->cause);
  }

  void operator()() {
    detail::attachment::of<running_connection>(actor_, std::exchange(to_, {}), actor_, socket_);
  }

 private:
  std::shared_ptr<connection_recorder> to_;
  detail::cell& actor_;
  socket socket_;
};

connection_recorder::connection_recorder(detail::cell& listener)
    : listener_(&listener),
      started_(starts_of(listener, "started")),
      failed_(starts_of(listener, "failed")),
      health_(listener.path()) {}

void connection_recorder::on_closed(close_reason why, std::string_view details) {
  const connection_outcome outcome = outcome_of(why);
  if (outcome == connection_outcome::served) return;  // such as a probe of a TLS port
  std::string cause = detail::clipped(details, max_cause_bytes);
  if (outcome == connection_outcome::start_failed) failed_.add(1);
  else cause.insert(0, std::string{name(why)} + ": ");
  add(outcome, std::move(cause));
}

void connection_recorder::on_started(detail::cell& actor, socket connection) {
  started_.add(1);
  add(connection_outcome::started);
  detail::incarnation_ref{actor}.post(
      pending_attachment{shared_from_this(), actor, std::move(connection)});
}

void connection_recorder::add(connection_outcome what, std::string cause) {
  if (what == connection_outcome::start_failed || what == connection_outcome::crashed)
    detail::record_failure({detail::failure_type::connection, *listener_, cause});
  const std::lock_guard lock{mutex_};
  health_.add(what, std::move(cause), listener_->now());
}

std::vector<detail::status_finding> connection_recorder::findings(detail::tick now) {
  const std::lock_guard lock{mutex_};
  return health_.findings(running_, now);
}

}  // namespace coppice::tcp
