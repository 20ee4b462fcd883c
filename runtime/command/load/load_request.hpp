// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Builds the requests of `coppice load` from the command line's templates. Pure.
namespace coppice::command::load {

/// Replaces each `{n}` in `text` with `number`.
std::string with_number(std::string_view text, std::uint64_t number);

/// Fails unless `header` has the form `Name: value` on one line.
result<void> check_header(const std::string& header);

struct numbered_request {
  std::uint64_t number = 0;
  std::string url{};
  std::optional<std::string> body{};  ///< present for a POST
  std::vector<std::string> headers{};
};

struct request_template {
  std::vector<std::string> urls{};  ///< used in turn; at least one
  std::optional<std::string> body{};
  std::vector<std::string> headers{};

  /// Numbers start at 1. Each further attempt goes to the next URL with the same path and query.
  numbered_request expand(std::uint64_t number, unsigned attempt = 0) const;
};

}  // namespace coppice::command::load
