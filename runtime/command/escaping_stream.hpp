// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <ostream>
#include <streambuf>

namespace coppice::command {

/// Passes text on with all control characters but newlines and tabs escaped, as in the log. All
/// commands print through it, so no key, payload or error can control a terminal. JSON stays valid.
class escaping_stream final : private std::streambuf, public std::ostream {
 public:
  explicit escaping_stream(std::ostream& to) : std::ostream(this), to_(to) {}

  /// The stream behind `stream` if that escapes, for the command's own control sequences.
  static std::ostream& unescaped(std::ostream& stream);

 private:
  std::streamsize xsputn(const char* text, std::streamsize size) override;
  int overflow(int character) override;
  int sync() override { return to_.flush() ? 0 : -1; }

  std::ostream& to_;
  bool has_lead_byte_ = false;  ///< the last write has ended within a possible control character
};

}  // namespace coppice::command
