// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/maintenance_private.hpp>

#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

namespace coppice::store {

namespace {

using namespace std::chrono_literals;

constexpr auto maintenance_timeout = 2s;
constexpr auto rewrite_timeout = 30s;  ///< for operations that go through the whole database
constexpr auto between_recoveries = 10s;
constexpr auto between_warnings = 10min;

void warn_of_failure(server_options& options, const std::string& action, const error& failure) {
  if (!mentions(failure, "permission denied"))
    return warn_seldom(options, "could not " + action, failure.why()->what);
  warn_seldom(options, "not permitted to " + action,
              failure.why()->what +
                  "; grant the user etcd's root role, or set `maintenance = false` in [store] and "
                  "start etcd with --auto-compaction-retention");
}

/// `physical`: waits until the space is free.
void compact_history(etcd_connection& line, server_options& options, bool physical) {
  options.written = 0;
  auto done = line.post("KV/Range", etcd_range{etcd_keys{options.cluster}.mark()}.text(),
                        maintenance_timeout);
  if (done)
    done = line.post("KV/Compact",
                     etcd_request{}
                         .number(etcd_field::compaction_request::revision, revision_in(*done))
                         .number(etcd_field::compaction_request::physical, physical)
                         .bytes,
                     physical ? rewrite_timeout : maintenance_timeout);
  if (!done && !mentions(done.error(), "has been compacted"))
    warn_of_failure(options, "compact etcd", done.error());
}

result<void> defragment(etcd_connection& server) {
  namespace field = etcd_field::status_response;
  const auto status = server.post("Maintenance/Status", {}, maintenance_timeout);
  if (!status) return status.error();
  // A server answers no request while it defragments, so a gain below 5% is not worth it.
  if (status->number(field::db_size_in_use) > status->number(field::db_size) / 20 * 19) return {};
  if (auto done = server.post("Maintenance/Defragment", {}, rewrite_timeout); !done)
    return done.error();
  return {};
}

/// etcd raises the alarm again if it is still full.
result<void> clear_space_alarms(etcd_connection& line) {
  namespace field = etcd_field::alarm_request;
  const auto alarms = line.post("Maintenance/Alarm", {}, maintenance_timeout);
  if (!alarms) return alarms.error();
  for (const etcd_message& alarm : alarms->parts(etcd_field::alarm_response::alarms)) {
    etcd_request clear;
    clear.number(field::action, field::deactivate).number(field::alarm, field::no_space);
    clear.number(field::member_id, alarm.number(etcd_field::alarm_response::member_id));
    if (auto done = line.post("Maintenance/Alarm", clear.bytes, maintenance_timeout); !done)
      return done.error();
  }
  return {};
}

}  // namespace

void warn_seldom(server_options& options, const std::string& kind, const std::string& details) {
  const auto now = std::chrono::steady_clock::now();
  auto& quiet_until = options.quiet_until[kind];
  if (!options.warn || now < quiet_until || options.stop.stop_requested()) return;
  quiet_until = now + between_warnings;
  options.warn(kind + ": " + details);
}

void compact_etcd(etcd_connection& line, server_options& options) {
  if (options.maintenance) compact_history(line, options, false);
}

bool make_room_in_etcd(etcd_connection& line, server_options& options) {
  if (std::chrono::steady_clock::now() < options.full_until) return false;
  warn_seldom(options, "etcd is full (database space exceeded)",
              options.maintenance
                  ? "compacting and defragmenting it; if it stays full, raise --quota-backend-bytes"
                  : "`maintenance` is off in [store], so run `etcdctl compact`, `etcdctl defrag` "
                    "and `etcdctl alarm disarm`");
  if (!options.maintenance) return false;
  compact_history(line, options, true);
  for (const std::string& endpoint : servers_in(options.url).all) {
    etcd_connection server{options, endpoint};
    server.stop = line.stop;
    if (auto done = defragment(server); !done)
      warn_of_failure(options, "defragment etcd", done.error());
  }
  const auto cleared = clear_space_alarms(line);
  if (!cleared) warn_of_failure(options, "clear etcd's NOSPACE alarm", cleared.error());
  options.full_until = std::chrono::steady_clock::now() + between_recoveries;
  return cleared.has_value();
}

}  // namespace coppice::store
