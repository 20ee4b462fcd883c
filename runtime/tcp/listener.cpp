// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/listener.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/tcp/acceptor_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>
#include <coppice/runtime/wire/credential_watch_private.hpp>

#include <utility>

namespace coppice::tcp {

struct listener::open_port {
  detail::drain_board::registration hold;
  std::unique_ptr<network::port> port;
};

listener::listener(const listener_options& options, const ref<accepted>& connections)
    : address_(options.address),
      acceptor_(std::make_shared<acceptor>(*cell_, options, connections)) {
  wire::watch_credentials(
      *cell_, {options.tls_ca, options.tls_certificate, options.tls_key, false, options.tls_crl});
  follow_drain(*this);
  if (!is_draining(*this)) listen();
}

listener::~listener() = default;

listener_state listener::on(const get_listener_state&) {
  return {address_, acceptor_->connections(), port_ != nullptr};
}

void listener::on(const draining&) { port_.reset(); }

void listener::on(const undrained&) {
  if (!port_) listen();
}

void listener::listen() {
  network& sockets = detail::socket_registry::of(cell_->home()).network();
  auto opened = sockets.listen(
      address_, {[to = acceptor_](std::unique_ptr<transport> link) { to->admit(std::move(link)); },
                 [to = acceptor_](const std::string& what) { to->warn(what); }});
  port_ = std::make_unique<open_port>(
      open_port{detail::drain_board::of(cell_->home()).hold(), std::move(opened).value()});
  address_ = port_->port->address();
  log(*this, "listens", {{"address", address_}});
}

}  // namespace coppice::tcp
