// SPDX-License-Identifier: BSD-3-Clause
// The section [log] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

#include <string_view>

namespace coppice::detail::key_tables {

namespace {

constexpr std::string_view severity_words[] = {"trace", "debug", "info", "warning", "error", "off"};
constexpr std::string_view log_format_words[] = {"text", "json"};

constexpr key log_keys[] = {
    {.name = "level",
     .field = bind<&cluster_config::log, &log_config::level>(),
     .what = "The minimum severity that is logged.",
     .why = "The default shows failures and recovery. Child starts are logged at \"debug\".",
     .words = severity_words},
    {.name = "file",
     .field = bind<&cluster_config::log, &log_config::file>(),
     .what = "The log file. It is rotated at 10 MiB, and three old files are kept. After an "
             "external rotation, the node reopens it within a second or on SIGHUP, and from then "
             "on rotates it only at 1 GiB.",
     .why = "The default is standard error, which `coppice up` and systemd collect.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"log/{node}.log\""},
    {.name = "format",
     .field = bind<&cluster_config::log, &log_config::format>(),
     .what = "The record format: \"text\" for people, or \"json\" (one object per line) for "
             "programs.",
     .why = "Logs are usually read by people first.",
     .words = log_format_words},
    {.name = "records_per_second",
     .field = bind<&cluster_config::log, &log_config::records_per_second>(),
     .what = "The rate limit for each kind of the runtime's own records. The next record written "
             "reports how many were suppressed.",
     .why = "The limit keeps a burst of crashes from flooding the log.",
     .unit = "records",
     .range = {1, 1'000'000}},
};

}  // namespace

constexpr section log_section = {
    .name = "log",
    .what =
        "Logging on each node. Actors never block on it: up to 4 MiB of records are buffered "
        "for a slow disk or reader. Further records are dropped, counted in "
        "`coppice_log_records_dropped_total` and reported with the next record. Buffered "
        "records are lost if the process crashes or is killed.",
    .keys = log_keys};

}  // namespace coppice::detail::key_tables
