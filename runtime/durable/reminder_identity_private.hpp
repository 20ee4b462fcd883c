// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/outbox_ledger.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <cstdint>
#include <string>

/// The hashes by which `started()` recognises a reminder that is already set. Pure.
namespace coppice::detail {

/// Of the period and the encoded event, as release 0.3 computes it.
std::uint64_t reminder_fingerprint(const stored_message& x);
/// Of the event's schema, of its name and the period, and of its values in canonical form.
std::string reminder_hashes(const stored_message& x);

/// Whether `x` has the stored period and event, perhaps with appended fields.
bool is_same_reminder(const outbox_ledger::reminder& stored, const stored_message& x);

}  // namespace coppice::detail
