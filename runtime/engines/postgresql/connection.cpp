// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/connection_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>

#include <poll.h>

#include <algorithm>
#include <utility>

namespace coppice::store::pg {

namespace {

constexpr const char* connect_seconds = "3";
constexpr std::chrono::milliseconds max_timeout = std::chrono::minutes{10};
constexpr int stop_poll_ms = 200;
/// A plan made for a table of five records reads all of it, and the table may have grown since.
constexpr std::size_t transactions_per_plan = 100;

std::string one_line(std::string text) {
  while (text.ends_with('\n')) text.pop_back();
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

PGconn* connect_to(const server_options& to, const std::string& password,
                   const std::optional<detail::url_host>& only) {
  std::vector<const char*> names, values;
  const auto set = [&](const char* name, const char* value) {
    if (*value == '\0') return;
    names.push_back(name);
    values.push_back(value);
  };
  const std::string timeout_ms = std::to_string(connection::default_timeout.count());
  // The URL overrides the options before `dbname`, and is overridden by those after it.
  set("target_session_attrs", "read-write");
  set("application_name", "coppice");
  set("connect_timeout", connect_seconds);
  set("tcp_user_timeout", timeout_ms.c_str());
  set("keepalives_idle", connect_seconds);
  set("keepalives_interval", connect_seconds);
  if (!to.ca.empty()) set("sslmode", "verify-full");
  set("dbname", to.url.c_str());
  std::string port;
  if (only) {
    // A URL without ports gives libpq a list of empty ones, which does not suit a single host.
    if (only->port != 0) port = std::to_string(only->port);
    else if (to.url.find("://") != std::string::npos) port = "5432";
    set("host", only->name.c_str());
    set("port", port.c_str());
  }
  set("password", password.c_str());
  set("sslrootcert", to.ca.c_str());
  set("sslcert", to.certificate.c_str());
  set("sslkey", to.key.c_str());
  names.push_back(nullptr);
  values.push_back(nullptr);
  return PQconnectdbParams(names.data(), values.data(), 1);
}

/// See "PostgreSQL Error Codes" in the server's manual.
error statement_error(const PGresult* failed) {
  const char* const field = PQresultErrorField(failed, PG_DIAG_SQLSTATE);
  const std::string_view state = field ? field : "";
  const char* const summary = PQresultErrorField(failed, PG_DIAG_MESSAGE_PRIMARY);
  const std::string text = one_line(PQresultErrorMessage(failed));
  if (state == "53100") return failure(text, errc::limit);
  if (state.starts_with("22") || state.starts_with("54")) return failure(text, errc::invalid);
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

result<void> connection::open(const server_options& to,
                              const std::optional<detail::url_host>& only) {
  // libpq would quote a malformed URL with its password. Any other text is a database name.
  if (to.url.find("://") != std::string::npos || to.url.find('=') != std::string::npos)
    if (const auto url = detail::parse_postgresql_url(to.url); !url)
      return close(failure("store.url " + url.error().why()->what));
  std::string password;
  if (to.password.from != secret::source::none) {
    auto known = resolve(to.password);
    if (!known) return close(failure(known.error().why()->what));
    password = std::move(*known);
  }
  handle_ = connect_to(to, password, only);
  if (PQstatus(handle_) != CONNECTION_OK) return lost();
  PQsetNoticeReceiver(handle_, &connection::on_notice, this);
  if (PQsetnonblocking(handle_, 1) != 0 || !PQenterPipelineMode(handle_)) return lost();

  // A pooler announces a process id of its own making, because it has to route cancel requests.
  const auto backend = execute({{backend_pid}});
  if (!backend) return backend.error();
  pooled_ = std::cmp_not_equal(backend->front().number(0, 0), PQbackendPID(handle_));
  if (pooled_) return {};
  if (auto set = execute({{apply_settings, {for_session}}}); !set) return set.error();
  return {};
}

// A running query is not cancelled. That would make a commit that waits for the standby visible
// to other nodes, and release the locks that limit the number of waiting backends.
error connection::close(error why) {
  PQfinish(std::exchange(handle_, nullptr));
  closed_ = why;
  return why;
}

error connection::lost() { return close(failure(one_line(PQerrorMessage(handle_)))); }

result<std::vector<rows>> connection::transact(std::vector<query> queries) {
  if (closed_) return *closed_;
  if (pooled_) return transact_pooled(std::move(queries));
  if (++transactions_ % transactions_per_plan == 0)
    if (auto discarded = execute({{discard_plans}}); !discarded) return discarded.error();
  for (const query& q : queries)
    if (auto ready = prepare(q.sql); !ready) return ready.error();
  return execute(queries);  // a pipeline is an implicit transaction
}

result<std::vector<rows>> connection::transact_pooled(std::vector<query> queries) {
  queries.insert(queries.begin(), {{begin_read_committed}, {apply_settings, {for_transaction}}});
  queries.push_back({commit_transaction});
  auto results = execute(queries);
  if (!results) {
    abandon_transaction();
    return results;
  }
  // A pooler hides a restart or failover, after which the checks of a new connection are due.
  const std::uint64_t start = (*results)[1].number(0, 0);
  if (server_start_ != 0 && start != server_start_)
    return close(failure("the server behind the pooler was restarted or replaced"));
  server_start_ = start;
  results->pop_back();
  results->erase(results->begin(), results->begin() + 2);
  return results;
}

result<std::vector<rows>> connection::execute(const std::vector<query>& queries) {
  if (closed_) return *closed_;
  for (const query& q : queries)
    if (!send(q)) return lost();
  return receive();
}

void connection::abandon_transaction() {
  const auto status = PQtransactionStatus(handle_);
  if (status != PQTRANS_INTRANS && status != PQTRANS_INERROR) return;
  if (auto done = execute({{roll_back}}); !done) static_cast<void>(close(done.error()));
}

result<void> connection::prepare(const statement& sql) {
  if (!sql.name || prepared_.contains(sql.name)) return {};
  if (!PQsendPrepare(handle_, sql.name, sql.text, 0, nullptr)) return lost();
  if (auto done = receive(); !done) return done.error();
  prepared_.insert(sql.name);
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
result<std::vector<rows>> connection::receive() {
  if (!PQpipelineSync(handle_)) return lost();
  const time_point deadline = std::chrono::steady_clock::now() + timeout_;
  std::vector<rows> results;
  std::optional<error> failed;
  for (bool between_statements = false;;) {
    if (auto ready = wait_for_result(deadline); !ready)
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
    else if (!failed) failed = statement_error(next.get());
  }
  if (standby_wait_cancelled_)
    return close(failure(
        "the wait for the synchronous standby was cancelled; the standby may lack the commit"));
  if (failed) return *failed;
  return results;
}

result<void> connection::wait_for_result(time_point deadline) {
  while (PQisBusy(handle_)) {
    if (std::chrono::steady_clock::now() >= deadline) {
      const auto waited = std::exchange(timeout_, std::min(2 * timeout_, max_timeout));
      return failure("no reply within " + std::to_string(waited.count() / 1'000) +
                     " s; the server is overloaded or waits for a synchronous standby");
    }
    const int unsent = PQflush(handle_);
    if (unsent < 0) return lost();
    if (!PQisBusy(handle_)) break;  // flushing also reads
    pollfd socket{PQsocket(handle_), static_cast<short>(unsent ? POLLIN | POLLOUT : POLLIN), 0};
    ::poll(&socket, 1, stop_poll_ms);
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
