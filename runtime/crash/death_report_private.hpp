// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// What is known about the death of a process. The structs are stored and sent between nodes, so
/// fields may only be appended. See docs/internals/crashes.md.
namespace coppice::detail {

/// A message, or the start of an actor, that may have crashed a process.
struct suspect {
  /// The `event` for a crash in the constructor, a hook or the destructor of a TCP connection's
  /// actor. It names the type that starts such an actor, which never has a payload hash.
  static constexpr std::string_view connection_event = "coppice::tcp::accepted";

  std::string group{};  ///< its path, or that of a lone actor; empty: there is no suspect
  std::string key{};  ///< as in the actor's path; empty unless the group is keyed
  std::string event{};  ///< empty: the start
  std::uint64_t payload = 0;  ///< see `payload_hash`; 0: it is unknown

  bool is_connection() const noexcept { return event == connection_event; }
  bool operator==(const suspect&) const = default;
};

struct stack_frame {
  std::string module{};  ///< a library's file name; empty: the program
  std::uint64_t offset = 0;
};

struct death_report {
  static constexpr std::size_t max_frames = 24, max_text_bytes = 256, max_line_bytes = 200,
                               max_module_bytes = 32;
  /// Flags of `progress`, which are never cleared.
  static constexpr std::uint8_t resolved = 1, released = 2, trial_passed = 4;

  std::uint32_t id = 0;  ///< the beginning of the process's incarnation id
  std::string node{};
  std::uint64_t build = 0;
  std::int64_t at_ms = 0;  ///< since 1970, by that node's clock
  std::string signal{};  ///< empty: the process was killed while the handler was stalled
  std::string detail{};
  std::string actor{};  ///< empty: the thread was running none
  std::string event{};
  suspect blamed{};
  std::uint64_t place = 0;  ///< the offset of the innermost frame outside the system's libraries
  std::vector<stack_frame> frames{};
  std::vector<std::string> stack{};  ///< the frames with their names, once `resolved`
  std::uint8_t progress = 0;
  std::uint64_t number = 0;  ///< orders the reports without a clock
  std::string label{};  ///< the actor's; only shown, and no part of `blamed`

  bool has(std::uint8_t flag) const noexcept { return (progress & flag) != 0; }
  bool has_suspect() const noexcept { return !blamed.group.empty(); }
};

/// Eight hexadecimal digits.
std::string report_name(std::uint32_t id);
/// One line with the signal, the actor, its key and the message type.
std::string headline_of(const death_report& r);
/// The same with the actor's label. Only for operators: a refused caller may be another client.
std::string labelled_headline_of(const death_report& r);
/// As `module+0x1f`, which `addr2line` takes.
std::string address_text(const stack_frame& frame);
std::vector<std::string> stack_of(const death_report& r);
/// The lines from the first one outside the C and C++ libraries, each after `separator`.
std::string short_stack(const std::vector<std::string>& stack, std::string_view separator,
                        std::size_t lines);
/// The same for a log record or an error.
std::string stack_in_one_line(const std::vector<std::string>& stack,
                              std::size_t lines = death_report::max_frames);
bool is_within_limits(const death_report& r);

inline constexpr std::string_view crash_file_header = "coppice-crashes 1\n";
std::string format_crash_file(const std::vector<death_report>& reports);
result<std::vector<death_report>> parse_crash_file(std::string_view bytes);

}  // namespace coppice::detail
