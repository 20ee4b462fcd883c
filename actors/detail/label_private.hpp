// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

/// How the runtime reads and shows the labels of label.hpp. An empty label is none.
namespace coppice::detail {

class cell;

inline constexpr std::size_t max_label_bytes = 128;

/// Bounded, valid UTF-8 that cannot control a terminal or reorder the text around it.
std::string sanitised_label(std::string_view text);
/// ` label="..."` with quotes and backslashes escaped, so that it cannot imitate other fields.
std::string label_field(std::string_view label);

/// Only on the thread that runs the actor.
void store_label(cell& here, std::string_view text);
/// The label of the running incarnation. Any thread.
std::string current_label(const cell& x);
/// For the report of an exit: the text is kept until a later incarnation sets one. Any thread.
std::string label_of_incarnation(const cell& x, std::uint32_t incarnation);
/// Only on the thread that runs the actor. Safe in a signal handler.
std::string_view own_label(const cell& running) noexcept;

}  // namespace coppice::detail
