// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/listener_metrics_private.hpp>

#include <coppice/runtime/http/error_status_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::http {

namespace {

/// A handler can return any number, so only standard status codes get a series of their own. The
/// others are counted by class.
std::string code_label(unsigned status) {
  static constexpr std::pair<unsigned, unsigned> standard[] = {
      {101, 101}, {200, 208}, {226, 226}, {300, 308}, {400, 418},
      {421, 426}, {428, 429}, {431, 431}, {451, 451}, {500, 511}};
  if (status == route_disabled) return "disabled";
  for (const auto& [first, last] : standard)
    if (status >= first && status <= last) return std::to_string(status);
  return std::to_string(status / 100) + "xx";
}

}  // namespace

detail::metric_series& answered_frames(detail::metric_registry& registry, const char* outcome) {
  return registry.own(detail::metric_kind::counter, "coppice_http_frames_total",
                      "Frames from WebSockets that were answered, by outcome.",
                      {{"outcome", outcome}});
}

listener_metrics::listener_metrics(detail::metric_registry& registry, std::string listener_path)
    : registry_(registry),
      path_(std::move(listener_path)),
      seconds_(registry.own(detail::metric_kind::histogram, "coppice_http_seconds",
                            "Time from the first byte of a request to the start of its response.",
                            {{"door", path_}})),
      abandoned_(registry.own(detail::metric_kind::counter, "coppice_http_abandoned_total",
                              "Requests whose client disconnected before the response.",
                              {{"door", path_}})) {
  // Prometheus sees no increase in a series that begins above zero.
  for (const unsigned status : {200U, 500U, 503U, 504U}) responses(status);
  answered_frames(registry, "reply");
}

void listener_metrics::operator()(unsigned status, std::chrono::steady_clock::duration took) {
  seconds_.observe(std::chrono::duration<double>(took).count());
  (status == 0 ? abandoned_ : responses(status)).add(1);
}

detail::metric_series& listener_metrics::responses(unsigned status) {
  status = std::min(status, highest_status);  // RFC 9110, 15: clients treat higher ones as 5xx
  std::atomic<detail::metric_series*>& known = responses_[status];
  if (!known.load())
    known = &registry_.own(detail::metric_kind::counter, "coppice_http_responses_total",
                           "Responses that an HTTP listener has sent, by status code.",
                           {{"door", path_}, {"code", code_label(status)}});
  return *known.load();
}

}  // namespace coppice::http
