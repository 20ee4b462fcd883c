// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/requests_private.hpp>

namespace coppice::dashboard {

const route* find_route(std::string_view name) noexcept {
  using enum lane;
  static constexpr route routes[] = {
      {"summary", overview}, {"timeline", overview},     {"traces", overview},
      {"trace", overview},   {"outbox", overview},       {"children", tree},
      {"search", tree},      {"queues", queues},         {"topics", queues},
      {"letters", queues},   {"kill", actions},          {"drain", actions},
      {"undrain", actions},  {"restart", actions},       {"queue", actions},
      {"mode", actions},     {"state/get", actions},     {"state/list", actions},
      {"waiting", queues},   {"waiting/retry", actions}, {"state/pending", actions}};
  for (const route& r : routes)
    if (r.name == name) return &r;
  return nullptr;
}

bool needs_admin(const node_request& request) {
  const route* const r = find_route(request.route);
  return r && (r->is_post() || (r->name == "letters" && request.query.contains("number")));
}

std::string value_in(const parameters& all, const std::string& key) {
  const auto found = all.find(key);
  return found == all.end() ? std::string{} : found->second;
}

node_reply error_reply(std::uint32_t status, std::string_view error, std::string_view hint) {
  return {status, http::refusal(status, error, hint).body};
}

http::response wrong_method(const http::request& asked, std::string_view allowed) {
  http::response refused = http::refusal(405, asked.path + " does not support " + asked.method,
                                         "use " + std::string{allowed});
  refused.headers.emplace_back("Allow", allowed == "GET" ? "GET, HEAD" : "POST");
  return refused;
}

}  // namespace coppice::dashboard
