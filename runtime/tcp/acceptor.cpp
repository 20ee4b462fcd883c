// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/acceptor_private.hpp>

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

/// Waits for the supervisor's reply, and then deletes itself.
class pending_start final : public detail::answer_sink {
 public:
  static void ask(detail::cell& supervisor, const socket_ptr& core) {
    auto* const request = new detail::request_node<accepted>({socket{core}});
    request->from(new pending_start{core});
    request->until = supervisor.deadline_in(opening_ms);
    supervisor.ask(request);
  }

  void answered(detail::request* answer) noexcept override {
    const std::unique_ptr<pending_start> self{this};
    const auto child = static_cast<detail::request_node<accepted>*>(answer)->outcome();
    detail::destroy(answer);
    if (child && *child)
      return give_socket(core_, detail::incarnation_ref{*detail_ref::get(*child)});
    if (!child) {
      const bool is_full = child.error().code() == errc::limit;
      core_->close(is_full ? close_reason::connection_limit : close_reason::start_failed,
                   to_string(child.error().why()));
    }
    core_->detach();
  }

 private:
  explicit pending_start(socket_ptr core) noexcept : core_(std::move(core)) {}

  const socket_ptr core_;
};

}  // namespace

acceptor::acceptor(detail::cell& listener, const listener_options& options,
                   ref<accepted> supervisor)
    : profile_(std::make_shared<socket_profile>(listener, options)),
      registry_(detail::socket_registry::of(listener.home())),
      supervisor_(std::move(supervisor)),
      limit_(options.connections),
      expects_proxy_header_(options.proxy_protocol) {
  if (!supervisor_)
    throw bad_result{error{errc::invalid,
                           "a TCP listener has an empty ref for its connections; "
                           "add their dynamic supervisor first"}};
}

void acceptor::admit(std::unique_ptr<transport> link) {
  const auto refuse = [&](close_reason why, std::string_view details) {
    profile_->report_close(why, details, link->peer_address());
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
  const auto start_actor = [to = supervisor_](const socket_ptr& core, const std::string& failure) {
    if (failure.empty()) pending_start::ask(*detail_ref::get(to), core);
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
