// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/connection_private.hpp>

#include <coppice/runtime/engines/postgresql/host_resolver_private.hpp>
#include <coppice/runtime/engines/postgresql/primary_search_private.hpp>
#include <coppice/runtime/engines/postgresql/standby_report_private.hpp>

#include <poll.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::store::pg {

namespace {

constexpr std::chrono::milliseconds max_timeout = std::chrono::minutes{10};
constexpr std::chrono::microseconds shortest_poll{100}, longest_poll{50'000};
/// A plan made for a table of five records reads all of it, and the table may have grown since.
constexpr std::size_t transactions_per_plan = 100;

/// See "PostgreSQL Error Codes" in the server's manual.
error statement_error(const PGresult* failed, bool waits_only_for_rows) {
  const char* const field = PQresultErrorField(failed, PG_DIAG_SQLSTATE);
  const std::string_view state = field ? field : "";
  const char* const summary = PQresultErrorField(failed, PG_DIAG_MESSAGE_PRIMARY);
  const std::string text = one_line(PQresultErrorMessage(failed));
  if (state == "53100") return failure(text, errc::limit);
  if (state.starts_with("22") || state.starts_with("54")) return failure(text, errc::invalid);
  if (summary && state == "55P03" && waits_only_for_rows)
    return failure(one_line(summary) + "; another transaction has locked a row", errc::later);
  if (summary && state == "55P03")
    return failure(one_line(summary) +
                   "; look in pg_stat_activity for a table lock, a restore, or a commit that waits "
                   "for a synchronous standby");
  if (summary && state == "42501")
    return failure(one_line(summary) +
                   "; docs/operating/postgresql.md lists the privileges to GRANT");
  return failure(text);
}

}  // namespace

result<void> connection::open(const server_options& to, purpose use) {
  options_ = to;
  options_.require_standby = requires_standby(to);
  if (!options_.resolver) options_.resolver = std::make_shared<host_resolver>();
  auto primary = find_primary(options_, use);
  if (!primary) return close(primary.error());
  handle_ = primary->connection.release();
  timeline_ = primary->timeline;
  PQsetNoticeReceiver(handle_, &connection::on_notice, this);
  if (PQsetnonblocking(handle_, 1) != 0 || !PQenterPipelineMode(handle_)) return lost();

  // A pooler announces a process id of its own making, because it has to route cancel requests.
  const auto backend = execute({{backend_pid}});
  if (!backend) return backend.error();
  pooled_ = std::cmp_not_equal(backend->front().number(0, 0), PQbackendPID(handle_));
  if (auto set = update_settings(); !set) return set;
  const std::string server = std::string{PQhost(handle_)} + " port " + PQport(handle_);
  const auto checked = check_standby();
  if (checked) return {};
  // The advice to give a former primary a standby would lose the newer primary's commits.
  if (timeline_ != 0 && timeline_ < to.timeline)
    return close(failure("the primary at " + server + " is on timeline " +
                         std::to_string(timeline_) +
                         " and no standby confirms it, but this node has used timeline " +
                         std::to_string(to.timeline) +
                         ". Bring the newer server back, and see 'A former primary' in "
                         "docs/operating/postgresql.md before you restart nodes or add a standby"));
  return close({checked.error().code(), checked.error().why()->what + " (at " + server + ')'});
}

/// The commit does not wait on the server, because each failed attempt would leave a backend there.
result<void> connection::check_standby() {
  if (!needs_standby()) return {};
  if (auto logged = transact({{avoid_waiting}, {log_message}}); !logged)
    return close(logged.error());
  return await_standby();
}

// A running query is not cancelled. That would make a commit that waits for the standby visible
// to other nodes, and release the locks that limit the number of waiting backends.
error connection::close(error why) {
  PQfinish(std::exchange(handle_, nullptr));
  closed_ = why;
  return why;
}

error connection::lost() { return close(failure(one_line(PQerrorMessage(handle_)))); }

/// The server's limit exceeds `timeout_`, so that a slow request expires here first, and gets more
/// time for its retry.
result<void> connection::update_settings() {
  std::string limit = int8(static_cast<std::uint64_t>(2 * timeout_.count()));
  if (limit == time_limit_) return {};
  time_limit_ = std::move(limit);
  if (pooled_) return {};
  if (auto set = execute({{apply_settings, {for_session, time_limit_}}}); !set)
    return close(set.error());
  return {};
}

result<std::vector<rows>> connection::transact(std::vector<query> queries, confirm needed,
                                               std::vector<query> reads) {
  if (closed_) return *closed_;
  if (auto set = update_settings(); !set) return set.error();
  if (!needs_standby()) needed = confirm::nothing;
  if (pooled_ || needed != confirm::nothing || !reads.empty())
    return transact_in_block(std::move(queries), needed, std::move(reads));
  if (auto ready = prepare(queries); !ready) return ready.error();
  return execute(queries);  // a pipeline is an implicit transaction
}

result<std::vector<rows>> connection::transact_in_block(std::vector<query> queries, confirm needed,
                                                        std::vector<query> reads) {
  std::vector<query> all;
  std::vector<std::size_t> wanted;  // the places of the caller's queries in `all`
  const auto add = [&](std::vector<query>& block, bool is_explicit) {
    if (is_explicit) all.push_back({begin_read_committed});
    if (pooled_) all.push_back({apply_settings, {for_transaction, time_limit_}});
    for (query& each : block) {
      wanted.push_back(all.size());
      all.push_back(std::move(each));
    }
  };
  add(queries, true);
  const std::size_t message = all.size();
  if (needed != confirm::nothing) all.push_back({log_message});
  all.push_back({commit_transaction});
  const std::size_t committed = all.size();
  if (!reads.empty()) add(reads, pooled_);
  if (!reads.empty() && pooled_) all.push_back({commit_transaction});
  if (needed != confirm::nothing) all.push_back({read_standbys});
  if (auto ready = prepare(all); !ready) return ready.error();
  auto got = exchange(all);
  if (!got) return got.error();

  if (got->failed) abandon_transaction();
  if (got->results.size() < committed) return *got->failed;
  if (pooled_)
    if (auto same = check_same_server(got->results[1].number(0, 0)); !same) return same.error();
  if (got->failed) wanted.resize(queries.size());
  if (needed != confirm::nothing) {
    // `reads` can see commits that follow the message.
    const bool is_message_last = needed == confirm::reads && reads.empty();
    const std::uint64_t position = is_message_last ? got->results[message].number(0, 0) : 0;
    const auto confirmed =
        got->failed ? await_standby() : await_position(std::move(got->results.back()), position);
    if (!confirmed) return confirmed.error();
  }
  std::vector<rows> results;
  results.reserve(wanted.size());
  for (const std::size_t place : wanted) results.push_back(std::move(got->results[place]));
  return results;
}

/// A pooler hides a restart or failover, after which the checks of a new connection are due.
result<void> connection::check_same_server(std::uint64_t start) {
  if (server_start_ != 0 && start != server_start_)
    return close(failure("the server behind the pooler was restarted or replaced"));
  server_start_ = start;
  return {};
}

result<void> connection::await_standby() {
  if (!needs_standby()) return {};
  auto standbys = execute({{read_standbys}});
  if (!standbys) return close({errc::unreachable, standbys.error().why()->what});
  return await_position(std::move(standbys->front()), 0);
}

/// `standbys` is a result of `read_standbys`. The server does not reveal where a commit is in its
/// log, so `position` 0 means all that it had flushed then. That can include a later commit of
/// another client, which the standby is about to confirm.
result<void> connection::await_position(rows standbys, std::uint64_t position) {
  const time_point deadline = std::chrono::steady_clock::now() + timeout_;
  successor_watch watch{options_, timeline_};
  for (auto pause = shortest_poll;; pause = std::min(pause * 3 / 2, longest_poll)) {
    const auto report = standby_report_in(standbys);
    if (!report) return close(report.error());
    if (auto same = check_same_server(report->server_start); !same) return same;
    if (position == 0) position = report->on_primary;
    if (report->on_standby >= position) return {};
    if (std::chrono::steady_clock::now() >= deadline)
      return close(failure("no synchronous standby has confirmed within " +
                           std::to_string(timeout_.count() / 1'000) +
                           " s; look in pg_stat_replication for one that lags or is cut off"));
    if (auto current = watch.wait(pause); !current) return close(current.error());
    auto again = execute({{read_standbys}});
    if (!again) return close({errc::unreachable, again.error().why()->what});
    standbys = std::move(again->front());
  }
}

result<std::vector<rows>> connection::execute(const std::vector<query>& queries) {
  auto got = exchange(queries);
  if (!got) return got.error();
  if (got->failed) return *got->failed;
  return std::move(got->results);
}

result<connection::replies> connection::exchange(const std::vector<query>& queries) {
  if (closed_) return *closed_;
  for (const query& q : queries)
    if (!send(q)) return lost();
  return receive(queries);
}

void connection::abandon_transaction() {
  const auto status = PQtransactionStatus(handle_);
  if (status != PQTRANS_INTRANS && status != PQTRANS_INERROR) return;
  if (auto done = execute({{roll_back}}); !done) static_cast<void>(close(done.error()));
}

result<void> connection::prepare(const std::vector<query>& queries) {
  if (pooled_) return {};
  if (++transactions_ % transactions_per_plan == 0)
    if (auto discarded = execute({{discard_plans}}); !discarded) return discarded.error();
  for (const query& q : queries) {
    if (!q.sql.name || prepared_.contains(q.sql.name)) continue;
    if (!PQsendPrepare(handle_, q.sql.name, q.sql.text, 0, nullptr)) return lost();
    const auto done = receive({});
    if (!done) return done.error();
    if (done->failed) return *done->failed;
    prepared_.insert(q.sql.name);
  }
  return {};
}

bool connection::send(const query& q) {
  constexpr int binary = 1;
  const int count = static_cast<int>(q.parameters.size());
  const std::vector<int> formats(q.parameters.size(), binary);
  std::vector<const char*> values;
  std::vector<int> lengths;
  for (const std::string_view p : q.parameters) {
    values.push_back(p.data());
    lengths.push_back(static_cast<int>(p.size()));
  }
  if (q.sql.name && prepared_.contains(q.sql.name))
    return PQsendQueryPrepared(handle_, q.sql.name, count, values.data(), lengths.data(),
                               formats.data(), binary) != 0;
  return PQsendQueryParams(handle_, q.sql.text, count, nullptr, values.data(), lengths.data(),
                           formats.data(), binary) != 0;
}

/// Ends the pipeline and reads all its results.
result<connection::replies> connection::receive(std::span<const query> sent) {
  if (!PQpipelineSync(handle_)) return lost();
  const time_point deadline = std::chrono::steady_clock::now() + timeout_;
  successor_watch watch{options_, timeline_};
  std::vector<rows> results;
  std::optional<error> failed;
  for (bool between_statements = false;;) {
    if (auto ready = wait_for_result(deadline, watch); !ready)
      return close(failed ? error{errc::unreachable, failed->why()->what} : ready.error());
    rows next{PQgetResult(handle_)};
    if (!next.get()) {
      // One null follows each statement. A second one means that libpq expects nothing more.
      if (!std::exchange(between_statements, true)) continue;
      return lost();
    }
    between_statements = false;
    const auto status = PQresultStatus(next.get());
    if (status == PGRES_PIPELINE_SYNC) break;
    if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) results.push_back(std::move(next));
    else if (!failed)
      failed = statement_error(
          next.get(), results.size() < sent.size() && sent[results.size()].waits_only_for_rows);
  }
  if (standby_wait_cancelled_)
    return close(failure(
        "the wait for the synchronous standby was cancelled; the standby may lack the commit"));
  return replies{std::move(results), std::move(failed)};
}

result<void> connection::wait_for_result(time_point deadline, successor_watch& watch) {
  while (PQisBusy(handle_)) {
    if (std::chrono::steady_clock::now() >= deadline) {
      const auto waited = std::exchange(timeout_, std::min(2 * timeout_, max_timeout));
      return failure("no reply within " + std::to_string(waited.count() / 1'000) +
                     " s; the server is overloaded or waits for a synchronous standby");
    }
    const int unsent = PQflush(handle_);
    if (unsent < 0) return lost();
    if (!PQisBusy(handle_)) break;  // flushing also reads
    const pollfd socket{PQsocket(handle_), static_cast<short>(unsent ? POLLIN | POLLOUT : POLLIN),
                        0};
    if (auto current = watch.wait(longest_poll, socket); !current) return current;
    if (!PQconsumeInput(handle_)) return lost();
    if (stop_.stop_requested()) return failure("the request was interrupted");
  }
  return {};
}

/// The server reports a cancelled wait for the standby only as a warning. Its text is translated,
/// the name of the reporting function is not.
void connection::on_notice(void* self, const PGresult* notice) {
  const char* const function = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
  if (function && std::string_view{function} == "SyncRepWaitForLSN")
    static_cast<connection*>(self)->standby_wait_cancelled_ = true;
}

}  // namespace coppice::store::pg
