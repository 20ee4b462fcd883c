// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "actors.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <optional>
#include <string>
#include <utility>

namespace tcp_tests {

/// A listener in virtual time, whose actors get the history.
template <class Connection>
struct service_of {
  explicit service_of(tcp::listener_options given = {.length_bytes = 4},
                      coppice::dynamic_options spec = {})
      : options(std::move(given)) {
    spec.own.id = "connections";
    tree.emplace(run.system(), "top", [this, spec](coppice::children& top) {
      listener =
          top.add<tcp::listener>({.id = "listener", .reject_while_restarting = true}, options,
                                 top.dynamic<Connection, tcp::accepted>(spec, &closes));
    });
    run.run_until_idle();
  }

  coppice::testing::tcp_peer connect(const std::string& name = {}) {
    coppice::testing::tcp_peer peer{
        run.system(), {options.address, options.length_bytes, options.delimiter, name}};
    run.run_until_idle();
    return peer;
  }
  strings say(coppice::testing::tcp_peer& peer, const strings& frames) {
    for (const std::string& bytes : frames) peer.write(bytes);
    run.run_until_idle();
    return peer.read();
  }
  bool serves(coppice::testing::tcp_peer& peer) { return say(peer, {"ping"}) == strings{"ping"}; }
  coppice::detail::core& home() { return coppice::detail::core_of(run.system()); }
  double metric(const std::string& name) {
    return home().metrics.value("coppice_tcp_" + name, {{"listener", "/top/listener"}}).value_or(0);
  }
  double closed(const char* reason) {
    return home()
        .metrics
        .value("coppice_tcp_closed_total", {{"listener", "/top/listener"}, {"reason", reason}})
        .value_or(0);
  }
  void restart_listener() {
    coppice::detail_ref::get(listener)->kill(coppice::exit_reason::killed());
    run.run_until_idle();
  }
  void drain(bool on) {
    coppice::testing::set_draining(run.system(), on);
    run.run_until_idle();
  }

  tcp::listener_options options;
  history closes;
  coppice::testing::executor run;
  tcp::listener::address listener;
  std::optional<coppice::supervised_tree> tree;
};

using service = service_of<scripted>;

inline constexpr std::size_t mib = std::size_t{1} << 20;

}  // namespace tcp_tests
