// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/connect.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/runtime/tcp/connect_attempt_private.hpp>
#include <coppice/runtime/tcp/socket_owner_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>
#include <coppice/runtime/wire/address_private.hpp>

#include <utility>

namespace coppice::tcp {

asked<connect_request> connect_request::send(const actor_base& from,
                                             const connect_options& options) {
  constexpr std::int64_t slack_ms = 1'000;  // the attempt's own timeout gives a better reason
  detail::cell& caller = detail::cell_of::get(from);
  connect_request request{std::make_shared<connect_attempt>(caller, options)};
  return detail_asked::make(caller, &detail::socket_registry::of(caller.home()).service(),
                            std::move(request), options.connect_timeout.count() + slack_ms);
}

connect_attempt::connect_attempt(detail::cell& caller, const connect_options& options)
    : profile_(std::make_shared<socket_profile>(caller, options)),
      caller_(caller),
      address_(options.address),
      host_(wire::parse_place(address_).value().host),
      deadline_(caller.deadline_in(options.connect_timeout.count())) {}

void connect_attempt::start(reply_slot<socket> reply) {
  reply_.emplace(std::move(reply));
  detail::socket_registry::of(profile_->home())
      .network()
      .dial(address_, std::chrono::milliseconds{deadline_ - profile_->now()},
            [self = shared_from_this()](result<std::unique_ptr<transport>> link) {
              self->on_dialled(std::move(link));
            });
}

void connect_attempt::on_dialled(result<std::unique_ptr<transport>> link) {
  if (!link) return fail(link.error().why()->what);
  const auto on_handshake = [self = shared_from_this()](const socket_ptr& core,
                                                        const std::string& failure) {
    if (!failure.empty()) return self->fail(failure);
    self->reply_->answer(socket{core});  // first, so that the actor has it before any frame
    give_socket(core, self->caller_);
  };
  detail::socket_registry::of(profile_->home())
      .open(profile_, profile_->secure(std::move(*link), host_), deadline_, on_handshake);
}

void connect_attempt::fail(const std::string& why) {
  reply_->answer(error{errc::unreachable, "cannot connect to " + address_ + ": " + why});
}

}  // namespace coppice::tcp
