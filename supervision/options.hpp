// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/retry.hpp>
#include <coppice/supervision/detail/options.hpp>

/// The options of the builder `children`. Each converts to the struct of spec.hpp that has the same
/// prefix. detail/options.hpp describes their fields.
///
///     top.queue({.id = "payments", .max_in_flight = 1, .attempt_timeout = 2s}, accounts);
///
/// Such a call does not need this header, which only names the types. Programs of earlier releases
/// may use these names themselves, so the headers of those releases must not include this one.
namespace coppice {

using child_options = detail::child_options;
using dynamic_options = detail::dynamic_options;
using group_options = detail::group_options;
using guard_options = detail::guard_options;
using inbox_options = detail::inbox_options;
using queue_options = detail::queue_options;

}  // namespace coppice
