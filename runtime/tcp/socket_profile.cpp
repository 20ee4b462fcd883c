// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket_profile_private.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>
#include <coppice/runtime/tcp/tls_transport_private.hpp>
#include <coppice/runtime/wire/address_private.hpp>
#include <coppice/runtime/wire/tls_expiry_private.hpp>

#include <chrono>
#include <initializer_list>
#include <utility>
#include <vector>

namespace coppice::tcp {

namespace {

using detail::metric_kind;
using wire::tls_authentication;

constexpr tick day_ms = tick{24} * 3'600'000;

void require_option(bool holds, const std::string& otherwise) {
  if (!holds) throw bad_result{error{errc::invalid, "invalid TCP options: " + otherwise}};
}

template <class Number>
Number in_range(const std::string& option, Number value, std::int64_t least, std::int64_t most,
                const std::string& unit = "") {
  require_option(std::cmp_greater_equal(value, least) && std::cmp_less_equal(value, most),
                 '`' + option + "` is " + std::to_string(value) + unit + "; choose " +
                     std::to_string(least) + " to " + std::to_string(most) + unit);
  return value;
}

template <class Options>
socket_rules common_rules(const Options& o, const detail::core& home) {
  wire::parse_place(o.address).value();
  require_option(o.length_bytes <= 2 || o.length_bytes == 4,
                 "`length_bytes` is " + std::to_string(o.length_bytes) + "; choose 0, 1, 2 or 4");
  require_option(o.length_bytes == 0 || o.delimiter.empty(),
                 "set `length_bytes` or `delimiter`, but not both");
  require_option(!o.find_frame || (o.length_bytes == 0 && o.delimiter.empty()),
                 "with `find_frame`, set neither `length_bytes` nor `delimiter`");
  require_option(o.tls_certificate.empty() == o.tls_key.empty(),
                 "set both `tls_certificate` and `tls_key`, or neither");
  in_range("delimiter", o.delimiter.size(), 0, 16, " bytes");
  return {{o.length_bytes, o.delimiter, in_range("max_frame_bytes", o.max_frame_bytes, 1, 1L << 30),
           o.find_frame},
          in_range("max_unsent_bytes", o.max_unsent_bytes, 1, 1L << 32),
          checked_idle_ms(o.idle_timeout),
          in_range("flush_timeout", o.flush_timeout.count(), 0, day_ms, " ms"),
          0,
          false,
          home.has_virtual_time() ? 0 : detail::spare_output_bytes};
}

bool uses_tls(const connect_options& o) {
  return o.tls || o.tls_allow_1_2 || !o.tls_ca.empty() || !o.tls_key.empty();
}

template <class Options>
wire::tls_versions versions_of(const Options& o) {
  return o.tls_allow_1_2 ? wire::tls_versions::from_1_2 : wire::tls_versions::only_1_3;
}

socket_rules rules_of(const listener_options& o, const detail::core& home) {
  socket_rules rules = common_rules(o, home);
  rules.drain_ms = in_range("drain_timeout", o.drain_timeout.count(), 0, day_ms, " ms");
  in_range("connections", o.connections, 1, 10'000'000);
  require_option(
      o.max_buffered_bytes >= o.max_frame_bytes + o.max_unsent_bytes,
      "raise `max_buffered_bytes` to at least `max_frame_bytes` plus `max_unsent_bytes`");
  require_option(o.tls_ca.empty() || !o.tls_key.empty(),
                 "`tls_ca` needs `tls_certificate` and `tls_key`");
  require_option(!o.tls_allow_1_2 || !o.tls_key.empty(),
                 "`tls_allow_1_2` needs `tls_certificate` and `tls_key`");
  require_option(o.tls_crl.empty() || !o.tls_ca.empty(), "`tls_crl` needs `tls_ca`");
  return rules;
}

socket_rules rules_of(const connect_options& o, const detail::core& home) {
  in_range("connect_timeout", o.connect_timeout.count(), 1, day_ms, " ms");
  require_option(!uses_tls(o) || !o.address.starts_with("unix:"),
                 "TLS needs a host to verify, so it cannot connect to a Unix socket");
  socket_rules rules = common_rules(o, home);
  rules.is_outgoing = true;
  return rules;
}

void log_for(const detail::cell& actor, log_level level, std::string_view text,
             std::initializer_list<log_field> fields = {}) {
  if (detail::listens(actor, level)) detail::log(actor, level, text, fields);
}

/// Null in virtual time, whose network has no TLS.
std::shared_ptr<tls_source> open_tls(const detail::cell_ptr& actor, const wire::tls_options& files,
                                     tls_authentication role, wire::tls_versions versions) {
  if (actor->home().has_virtual_time()) return nullptr;
  const auto report = [actor](const wire::tls_context& in_use,
                              const std::vector<std::string>& remarks) {
    for (const std::string& remark : remarks) log_for(*actor, log_level::warning, remark);
    wire::set_expiry(actor->home().metrics, {{"certificate", "listener"}, {"door", actor->path()}},
                     in_use.certificate_expiry());
  };
  return std::make_shared<tls_source>(files, role, versions, report);
}

/// Null without TLS, and in virtual time.
std::shared_ptr<const wire::tls_context> outgoing_context(detail::cell& caller,
                                                          const connect_options& o) {
  detail::core& home = caller.home();
  if (!uses_tls(o) || home.has_virtual_time()) return nullptr;
  std::vector<std::string> remarks;
  const auto context = detail::socket_registry::of(home).tls_contexts().get(
      {o.tls_ca, o.tls_certificate, o.tls_key}, versions_of(o),
      std::chrono::milliseconds{home.clock.now()}, remarks);
  for (const std::string& remark : remarks) log_for(caller, log_level::warning, remark);
  if (!context)
    throw bad_result{error{errc::invalid, "cannot set up TLS for TCP", {}, context.error().why()}};
  return *context;
}

detail::metric_series& open_gauge(detail::core& home, const std::string& listener) {
  return home.metrics.own(metric_kind::gauge, "coppice_tcp_connections", "Open TCP connections.",
                          {{"listener", listener}});
}

/// Whether connections end like this in a healthy service.
bool is_routine(close_reason why) {
  using enum close_reason;
  return why == closed || why == peer_closed || why == incomplete_frame || why == broken ||
         why == idle || why == drained;
}

}  // namespace

socket_profile::socket_profile(detail::cell& listener, const listener_options& o)
    : rules(rules_of(o, listener.home())),
      listener_path(listener.path()),
      max_buffered_bytes(o.max_buffered_bytes),
      checks_clients(!o.tls_ca.empty()),
      actor_(&listener),
      open_(open_gauge(home(), listener_path)),
      tls_(o.tls_key.empty()
               ? nullptr
               : open_tls(actor_, {o.tls_ca, o.tls_certificate, o.tls_key, false, o.tls_crl},
                          checks_clients ? tls_authentication::client_certificates
                                         : tls_authentication::server_only,
                          versions_of(o))) {}

socket_profile::socket_profile(detail::cell& caller, const connect_options& o)
    : rules(rules_of(o, caller.home())),
      actor_(&caller),
      open_(open_gauge(home(), listener_path)),
      outgoing_tls_(outgoing_context(caller, o)) {}

std::unique_ptr<transport> socket_profile::secure(std::unique_ptr<transport> plain,
                                                  const std::string& host) const {
  if (outgoing_tls_) return secure_outgoing(std::move(plain), outgoing_tls_, host);
  return tls_ ? tls_->secure(std::move(plain)) : std::move(plain);
}

void socket_profile::report_close(close_reason why, std::string_view details,
                                  std::string_view peer) {
  home()
      .metrics
      .own(metric_kind::counter, "coppice_tcp_closed_total",
           "TCP connections that were closed or refused, by reason.",
           {{"listener", listener_path}, {"reason", name(why)}})
      .add(1);
  const bool warns = !is_outgoing() && !is_routine(why) &&
                     may_warn(next_close_warning_.at(static_cast<std::size_t>(why)));
  log_for(*actor_, warns ? log_level::warning : log_level::debug, "a TCP connection is closed",
          {{"peer", peer}, {"reason", name(why)}, {"details", details}});
}

void socket_profile::report_refused_write(std::string_view why, std::string_view peer) {
  home()
      .metrics
      .own(metric_kind::counter, "coppice_tcp_refused_writes_total",
           "Writes that were not sent because they did not fit the framing.",
           {{"listener", listener_path}})
      .add(1);
  if (may_warn(next_write_warning_))
    log_for(*actor_, log_level::warning, "a TCP frame is not sent",
            {{"peer", peer}, {"reason", why}});
}

void socket_profile::count_lost_output() {
  home()
      .metrics
      .own(metric_kind::counter, "coppice_tcp_unflushed_total",
           "TCP connections that were closed before the peer had all their output.",
           {{"listener", listener_path}})
      .add(1);
}

void socket_profile::count_late_write() {
  home()
      .metrics
      .own(metric_kind::counter, "coppice_tcp_late_writes_total",
           "Writes that were not sent because the connection had closed or broken.",
           {{"listener", listener_path}})
      .add(1);
}

void socket_profile::warn(std::string_view what) const {
  log_for(*actor_, log_level::warning, what);
}

bool socket_profile::may_warn(std::atomic<tick>& next) const noexcept {
  constexpr tick interval_ms = 10'000;
  tick due = next;
  return now() >= due && next.compare_exchange_strong(due, now() + interval_ms);
}

tick checked_idle_ms(std::chrono::milliseconds timeout) {
  return in_range("idle_timeout", timeout.count(), 0, 30 * day_ms, " ms");
}

}  // namespace coppice::tcp
