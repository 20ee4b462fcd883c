// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/route_table_private.hpp>

#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/http/target_private.hpp>

#include <algorithm>
#include <set>

namespace coppice::http {

namespace {

/// `/a/b` has two segments, `/a/` has an empty second one.
std::vector<std::string> split_path(std::string_view path) {
  std::vector<std::string> segments;
  segments.reserve(4);
  while (path.starts_with('/')) {
    const std::size_t end = std::min(path.find('/', 1), path.size());
    segments.emplace_back(path.substr(1, end - 1));
    path.remove_prefix(end);
  }
  return segments;
}

}  // namespace

std::vector<std::string> path_segments(const request& asked) {
  const std::string_view raw = std::string_view{asked.target}.substr(0, asked.target.find('?'));
  if (raw == asked.path) return split_path(raw);
  std::string why, decoded;
  std::vector<std::string> segments = split_path(raw);
  for (std::string& segment : segments) {
    const std::string path = parse_target('/' + segment, why, true).value_or(target{"/", {}}).path;
    decoded += path;
    segment = path.substr(1);
  }
  // An actor in front may have changed the path, and it is what that actor has authorised.
  return decoded == asked.path ? segments : split_path(asked.path);
}

result<std::vector<std::string>> route_table::add(const std::string& method,
                                                  std::string_view pattern) {
  const auto invalid = [](const char* why) { return error{errc::invalid, why}; };
  if (!pattern.starts_with('/')) return invalid("the pattern must begin with a slash");
  entry made{method, split_path(pattern), {}};
  std::vector<std::string> names;
  for (std::string& segment : made.segments) {
    made.is_parameter.push_back(segment.size() > 2 && segment.front() == '{' &&
                                segment.back() == '}');
    if (made.is_parameter.back()) segment = segment.substr(1, segment.size() - 2);
    if (segment.find_first_of("{}?") != std::string::npos)
      return invalid(
          "a parameter must be a whole segment, as in /auctions/{id}, and the query is "
          "not part of the pattern");
    if (!made.is_parameter.back()) continue;
    if (std::find(names.begin(), names.end(), segment) != names.end())
      return invalid("the pattern has a parameter twice");
    names.push_back(segment);
  }
  for (const entry& other : entries_)
    if (other.method == method && other.is_parameter == made.is_parameter &&
        other.matches(made.segments))
      return invalid("an earlier route has the same method and pattern");
  entries_.push_back(std::move(made));
  return names;
}

bool route_table::entry::matches(const std::vector<std::string>& path) const {
  if (path.size() != segments.size()) return false;
  for (std::size_t i = 0; i < path.size(); ++i)
    if (is_parameter[i] ? path[i].empty() : path[i] != segments[i]) return false;
  return true;
}

route_table::match route_table::find(std::string_view method,
                                     std::vector<std::string> segments) const {
  const entry* best = nullptr;
  for (const entry& each : entries_)
    if (each.method == method && each.matches(segments) &&
        (!best || each.is_parameter < best->is_parameter))
      best = &each;
  match found;
  if (best) {
    found.route = static_cast<std::size_t>(best - entries_.data());
    for (std::size_t i = 0; i < segments.size(); ++i)
      if (best->is_parameter[i])
        found.parameters.emplace_back(best->segments[i], std::move(segments[i]));
    return found;
  }
  std::set<std::string_view> methods;
  for (const entry& each : entries_)
    if (each.matches(segments)) methods.insert(each.method);
  if (methods.contains("GET")) methods.insert("HEAD");
  for (const std::string_view each : methods)
    found.allowed.append(found.allowed.empty() ? "" : ", ") += each;
  return found;
}

}  // namespace coppice::http
