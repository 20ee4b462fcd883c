// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/acceptor_private.hpp>

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/tcp/proxy_transport_private.hpp>
#include <coppice/runtime/tcp/socket_owner_private.hpp>

#include <string>
#include <utility>

namespace coppice::tcp {

namespace {

/// The limit for a TLS handshake, and again for the wait in the supervisor's mailbox.
constexpr tick opening_ms = 10'000;
/// The first frame of a younger connection is probably about to arrive.
constexpr tick replaceable_after_ms = 1'000;

using recorder_ptr = std::shared_ptr<connection_recorder>;

void close_unstarted(socket_core& core, connection_recorder& recorder, const error& why) {
  const close_reason reason = why.code() == errc::limit         ? close_reason::connection_limit
                              : why.code() == errc::quarantined ? close_reason::quarantined
                                                                : close_reason::start_failed;
  const std::string details = to_string(why.why());
  recorder.on_closed(reason, details);
  core.close(reason, details);
  core.detach();
}

/// Waits for the supervisor's reply, and then deletes itself.
class pending_start final : public detail::answer_sink {
 public:
  static void ask(detail::cell& supervisor, const socket_ptr& core, const recorder_ptr& recorder) {
    if (const detail::core& home = supervisor.home(); home.is_screening)
      if (const auto refusal = home.screen->refusal_of_start(supervisor, false))
        return close_unstarted(*core, *recorder, *refusal);
    auto* const request = new detail::request_node<accepted>({socket{core}});
    request->from(new pending_start{core, recorder});
    request->until = supervisor.deadline_in(opening_ms);
    supervisor.ask(request);
  }

  void answered(detail::request* answer) noexcept override {
    const std::unique_ptr<pending_start> self{this};
    const auto child = static_cast<detail::request_node<accepted>*>(answer)->outcome();
    detail::destroy(answer);
    if (!child) return close_unstarted(*core_, *recorder_, child.error());
    if (!*child) return core_->detach();  // the actor has declined to run
    detail::cell& actor = *detail_ref::get(*child);
    recorder_->on_started(actor, socket{core_});
    give_socket(core_, detail::incarnation_ref{actor});
  }

 private:
  pending_start(socket_ptr core, recorder_ptr recorder) noexcept
      : core_(std::move(core)), recorder_(std::move(recorder)) {}

  const socket_ptr core_;
  const recorder_ptr recorder_;
};

}  // namespace

acceptor::acceptor(detail::cell& listener, const listener_options& options,
                   ref<accepted> supervisor)
    : profile_(std::make_shared<socket_profile>(listener, options)),
      recorder_(std::make_shared<connection_recorder>(listener)),
      registry_(detail::socket_registry::of(listener.home())),
      supervisor_(std::move(supervisor)),
      limit_(options.connections),
      expects_proxy_header_(options.proxy_protocol) {
  if (!supervisor_)
    throw bad_result{error{errc::invalid,
                           "a TCP listener has an empty ref for its connections; "
                           "add their dynamic supervisor first"}};
  listener.home().failures->board().add(recorder_);
}

void acceptor::admit(std::unique_ptr<transport> link) {
  const auto refuse = [&](close_reason why, std::string_view details) {
    profile_->report_close(why, details, link->peer_address());
    recorder_->on_closed(why, details);
  };
  if (profile_->home().memory == detail::memory_pressure::critical)
    return refuse(close_reason::low_memory, "the node is close to its memory limit");
  if (link->uses_reserved_descriptor()) {
    replace_silent_connection();  // for the client's next attempt
    return refuse(close_reason::connection_limit,
                  "too few file descriptors are left; raise `ulimit -Hn` or LimitNOFILE");
  }
  if (connections() >= limit_ && !replace_silent_connection())
    return refuse(close_reason::connection_limit, "the listener's `connections` are all in use");
  const auto start_actor = [to = supervisor_, recorder = recorder_](const socket_ptr& core,
                                                                    const std::string& failure) {
    if (failure.empty()) pending_start::ask(*detail_ref::get(to), core, recorder);
    else recorder->on_closed(core->reason(), failure);
  };
  if (expects_proxy_header_) link = expect_proxy_header(std::move(link));
  remember(registry_.open(profile_, profile_->secure(std::move(link), {}),
                          profile_->now() + opening_ms, start_actor));
}

bool acceptor::replace_silent_connection() {
  while (!newcomers_.empty() &&
         profile_->now() - newcomers_.front().since >= replaceable_after_ms) {
    const socket_ptr oldest = newcomers_.front().core.lock();
    newcomers_.pop_front();
    if (oldest && oldest->abort_if_silent()) return true;
  }
  return false;
}

void acceptor::remember(const socket_ptr& core) {
  if (newcomers_.size() > 2 * connections())
    std::erase_if(newcomers_, [](const newcomer& n) {
      const socket_ptr alive = n.core.lock();
      return !alive || alive->has_retired();
    });
  newcomers_.push_back({profile_->now(), core});
}

}  // namespace coppice::tcp
