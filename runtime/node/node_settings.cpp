// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/node_settings_private.hpp>

#include <coppice/runtime/config/config.hpp>

namespace coppice {

node_options with_file_settings(node_options options) {
  if (!options.config) return options;
  const auto apply = [](auto& own, const auto& by_default, const auto& of_file) {
    if (own == by_default) own = of_file;
  };
  const node_options defaults;
  apply(options.stop_deadline, defaults.stop_deadline, options.config->cluster.stop_deadline);
  const actors_config& actors = options.config->actors;
  apply(options.own_threads, defaults.own_threads, actors.own_threads);
  apply(options.pending_asks, defaults.pending_asks, actors.pending_asks);
  apply(options.mailbox_bytes, defaults.mailbox_bytes, actors.mailbox_bytes);
  apply(options.mailbox_reserve_bytes, defaults.mailbox_reserve_bytes,
        actors.mailbox_reserve_bytes);
  const log_config& log = options.config->log;
  if (!options.log.keeps_level)
    apply(options.log.level, defaults.log.level, static_cast<log_level>(log.level));
  apply(options.log.file, defaults.log.file, for_node(log.file, options.node));
  apply(options.log.json, defaults.log.json, log.format == log_format::json);
  apply(options.log.records_per_second, defaults.log.records_per_second, log.records_per_second);
  return options;
}

}  // namespace coppice
