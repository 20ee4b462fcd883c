// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/server_probe_private.hpp>

#include <coppice/runtime/engines/postgresql/statements_private.hpp>
#include <coppice/runtime/engines/postgresql/values_private.hpp>

namespace coppice::store::pg {

void server_probe::start() {
  auto begun = start_dialling(options_, address_);
  if (!begun) return fail(begun.error().why()->what.substr(failure_prefix.size()));
  attempt_ = std::move(*begun);
  PQsetNoticeReceiver(
      attempt_.get(), [](void*, const PGresult*) {}, nullptr);
  events_ = POLLOUT;
  has_asked_ = false;
  deadline_ = clock::now() + connect_timeout_of(attempt_.get());
}

void server_probe::advance(bool is_ready) {
  if (!attempt_) return;
  if (is_ready && has_asked_) read_answer();
  else if (is_ready) continue_login();
  if (attempt_ && clock::now() >= deadline_) fail(server_name() + " does not answer");
}

void server_probe::continue_login() {
  constexpr int binary = 1;
  const auto progress = PQconnectPoll(attempt_.get());
  events_ = progress == PGRES_POLLING_WRITING ? POLLOUT : POLLIN;
  if (progress == PGRES_POLLING_READING || progress == PGRES_POLLING_WRITING) return;
  const statement& question = options_.require_standby ? read_timeline_and_standby : read_timeline;
  if (progress != PGRES_POLLING_OK || !PQsendQueryParams(attempt_.get(), question.text, 0, nullptr,
                                                         nullptr, nullptr, nullptr, binary))
    return fail(PQerrorMessage(attempt_.get()));
  has_asked_ = true;
  answer_ = {server_state::kind::writable};
  deadline_ = clock::now() + reply_timeout;
}

void server_probe::read_answer() {
  if (!PQconsumeInput(attempt_.get())) return fail(PQerrorMessage(attempt_.get()));
  for (;;) {
    if (PQisBusy(attempt_.get())) return;
    const rows next{PQgetResult(attempt_.get())};
    if (!next.get()) break;
    // Some compatible servers have no write-ahead log functions.
    if (PQresultStatus(next.get()) != PGRES_TUPLES_OK) continue;
    if (next.count() == 0)
      return fail(server_name() + " is a read-only standby, and not the primary");
    answer_.timeline = next.number(0, 0);
    answer_.has_standby = options_.require_standby && next.number(0, 1) != 0;
  }
  if (PQstatus(attempt_.get()) != CONNECTION_OK) return fail(PQerrorMessage(attempt_.get()));
  state_ = answer_;
  connected_ = std::move(attempt_);
  ended_ = clock::now();
}

void server_probe::fail(std::string why) {
  problem_ = one_line(std::move(why));
  state_ = {server_state::kind::unusable};
  attempt_.reset();
  connected_.reset();
  ended_ = clock::now();
}

std::string server_probe::server_name() const {
  return std::string{"the server at \""} + PQhost(attempt_.get()) + "\", port " +
         PQport(attempt_.get());
}

}  // namespace coppice::store::pg
