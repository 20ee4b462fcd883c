// SPDX-License-Identifier: BSD-3-Clause
// The section [[allow]] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

constexpr key allow_keys[] = {
    {.name = "roles",
     .field = bind<&cluster_config::allow, &allow_rule::roles>(),
     .what = "The rule applies to senders on nodes with any of these roles.",
     .why = "There is no default: a rule for all roles must list them.",
     .range = {1, 64},
     .looks = &label,
     .example = "[\"intake\"]",
     .required = true,
     .agreed = true},
    {.name = "paths",
     .field = bind<&cluster_config::allow, &allow_rule::paths>(),
     .what = "Path patterns of the actors that these nodes may send to.",
     .why = "There is no default: a rule must name its targets.",
     .range = {1, 64},
     .looks = &path_pattern,
     .example = "[\"/orders/stock/**\"]",
     .required = true,
     .agreed = true},
    {.name = "events",
     .field = bind<&cluster_config::allow, &allow_rule::events>(),
     .what = "Name patterns of the events (message types) that may be sent.",
     .why = "An actor always rejects message types that it does not accept.",
     .range = {1, 64},
     .looks = &event_pattern,
     .example = "[\"shop.*\"]",
     .agreed = true},
};

}  // namespace

constexpr section allow_section = {
    .name = "allow",
    .repeated = true,
    .entries = {0, 1'000},
    .what =
        "Authorization rules, one per entry. A message that no rule allows fails with "
        "`denied`. If there are no rules, every node may send any message to any actor "
        "except the runtime's own.",
    .keys = allow_keys,
    .count = [](const cluster_config& config) { return config.allow.size(); },
    .append = [](cluster_config& config) { config.allow.emplace_back(); }};

}  // namespace coppice::detail::key_tables
