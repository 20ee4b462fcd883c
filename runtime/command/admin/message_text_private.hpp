// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <boost/json.hpp>

/// Formats the messages in a node's responses for a terminal. A malformed response throws.
namespace coppice::command {

/// Formats as `2026-12-24 18:00:00`, in local time.
std::string date_text(std::int64_t ms);
/// Replaces control characters, so that text from a node or user cannot control the terminal.
std::string in_one_line(std::string_view text);

/// A line that tells how to resume the queue.
std::string paused_note(const std::string& queue);
/// One line for each cause of a message's failures.
std::string cause_lines(const boost::json::array& causes);
/// The response of /api/waiting, as a table with notes.
std::string waiting_table(const boost::json::value& page);
/// The same for one message with its payload.
std::string waiting_details(const boost::json::value& page);
/// The response of /api/state/pending. Empty if the actor has no pending work.
std::string pending_tables(const boost::json::value& work);
/// A warning for each of the `gaps` in one of these responses.
std::string gap_warnings(const boost::json::value& response);

}  // namespace coppice::command
