// SPDX-License-Identifier: BSD-3-Clause
// The section [cluster] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

#include <string_view>

namespace coppice::detail::key_tables {

namespace {

constexpr std::string_view profile_words[] = {"default", "loopback"};

constexpr key cluster_keys[] = {
    {.name = "name",
     .field = bind<&cluster_config::cluster, &cluster_identity::name>(),
     .what = "The cluster name. Nodes with different cluster names refuse to connect.",
     .why = "There is no default, so that a mistyped address cannot join two clusters on one "
            "network.",
     .range = name_length,
     .looks = &node_name,
     .example = "\"shop\"",
     .required = true,
     .agreed = true},
    {.name = "profile",
     .field = bind<&cluster_config::cluster, &cluster_identity::profile>(),
     .what = "Selects the defaults: \"default\" for machines on a network, \"loopback\" for a "
             "cluster on one machine. Explicit settings override both.",
     .why = "A healthy network can be silent for a second; on one machine, failures can be "
            "detected sooner.",
     .words = profile_words},
    {.name = "bulk",
     .field = bind<&cluster_config::cluster, &cluster_identity::bulk>(),
     .what = "Path patterns of actors that use the bulk lane. Messages to these actors, and their "
             "replies, do not delay messages to other actors.",
     .why = "The default is one lane because there is no ordering between lanes. Use the bulk "
            "lane only for large messages or high volumes.",
     .range = list_length,
     .looks = &path_pattern,
     .example = "[\"/orders/archive/**\"]",
     .agreed = true},
    {.name = "allow_faults",
     .field = bind<&cluster_config::cluster, &cluster_identity::allow_faults>(),
     .what = "If true, an admin can make a node ignore its peers for a while, as `coppice chaos` "
             "does for the fault `cut`. `coppice status` shows a warning.",
     .why = "A production cluster should not offer a way to partition it."},
    {.name = "stop_deadline_ms",
     .field = bind<&cluster_config::cluster, &cluster_identity::stop_deadline>(),
     .what = "The time limit for a node's graceful stop. Running jobs of queues get five sixths of "
             "it. `coppice up`, systemd and the Helm chart wait longer before they kill the node.",
     .why = "The default fits into the 30 s that Kubernetes gives a container by default.",
     .range = {second, day}},
};

}  // namespace

constexpr section cluster_section = {
    .name = "cluster", .required = true, .what = "Cluster-wide settings.", .keys = cluster_keys};

}  // namespace coppice::detail::key_tables
