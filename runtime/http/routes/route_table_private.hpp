// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::http {

struct request;

/// The decoded segments of a request's path. An escaped slash stays within its segment.
std::vector<std::string> path_segments(const request& asked);

/// Finds the route for a method and a path. Pure.
class route_table {
 public:
  /// Routes are numbered from 0. Returns the names of the pattern's parameters.
  result<std::vector<std::string>> add(const std::string& method, std::string_view pattern);

  struct match {
    std::optional<std::size_t> route{};
    std::vector<std::pair<std::string_view, std::string>> parameters{};  ///< name and value
    std::string allowed{};  ///< without a route: the methods that the path has, if any
  };
  /// From left to right, a literal segment wins over a parameter. The names stay valid until the
  /// next `add`.
  match find(std::string_view method, std::vector<std::string> segments) const;

 private:
  struct entry {
    std::string method;
    std::vector<std::string> segments;  ///< literals, or the names of parameters
    std::vector<bool> is_parameter;

    bool matches(const std::vector<std::string>& path) const;
  };

  std::vector<entry> entries_;
};

}  // namespace coppice::http
