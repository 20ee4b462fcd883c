// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/server_probe_private.hpp>

#include <coppice/runtime/engines/postgresql/statements_private.hpp>

namespace coppice::store::pg {

void server_probe::start() {
  auto begun = start_dialling(options_, address_);
  if (!begun) return fail(begun.error().why()->what.substr(failure_prefix.size()));
  attempt_ = std::move(*begun);
  PQsetNoticeReceiver(
      attempt_.get(), [](void*, const PGresult*) {}, nullptr);
  events_ = POLLOUT;
  step_ = step::login;
  deadline_ = clock::now() + connect_timeout_of(attempt_.get());
}

void server_probe::advance(bool is_ready) {
  if (!attempt_) return;
  if (is_ready && step_ != step::login) read_answer();
  else if (is_ready) continue_login();
  if (attempt_ && clock::now() >= deadline_) fail(server_name() + " does not answer");
}

void server_probe::continue_login() {
  const auto progress = PQconnectPoll(attempt_.get());
  events_ = progress == PGRES_POLLING_WRITING ? POLLOUT : POLLIN;
  if (progress == PGRES_POLLING_READING || progress == PGRES_POLLING_WRITING) return;
  if (progress != PGRES_POLLING_OK) return fail(PQerrorMessage(attempt_.get()));
  answer_ = {server_state::kind::primary};
  deadline_ = clock::now() + reply_timeout;
  ask(step::role, read_role.text);
}

void server_probe::ask(step next, const char* sql) {
  constexpr int binary = 1;
  step_ = next;
  if (!PQsendQueryParams(attempt_.get(), sql, 0, nullptr, nullptr, nullptr, nullptr, binary))
    fail(PQerrorMessage(attempt_.get()));
}

void server_probe::read_answer() {
  if (!PQconsumeInput(attempt_.get())) return fail(PQerrorMessage(attempt_.get()));
  for (;;) {
    if (!attempt_ || PQisBusy(attempt_.get())) return;
    const rows next{PQgetResult(attempt_.get())};
    if (!next.get()) break;
    if (step_ == step::role) take_role(next);
    else take_timeline(next);
  }
  if (PQstatus(attempt_.get()) != CONNECTION_OK) return fail(PQerrorMessage(attempt_.get()));
  if (step_ == step::role)
    return ask(step::timeline,
               (requires_standby(options_) ? read_timeline_and_standby : read_timeline).text);
  state_ = answer_;
  connected_ = std::move(attempt_);
  ended_ = clock::now();
}

void server_probe::take_role(const rows& found) {
  if (found.count() == 0) return fail(server_name() + ": " + PQresultErrorMessage(found.get()));
  if (found.number(0, 0) != 0)
    return fail(server_name() + " is a read-only standby, and not the primary");
  answer_.is_read_only = found.number(0, 1) != 0;
  if (answer_.is_read_only && purpose_ == purpose::write)
    fail(server_name() +
         " is read-only; check default_transaction_read_only, and whether its disk is full");
}

void server_probe::take_timeline(const rows& found) {
  if (found.count() == 0) return;  // some compatible servers have no write-ahead log functions
  answer_.timeline = found.number(0, 0);
  answer_.has_standby = requires_standby(options_) && found.number(0, 1) != 0;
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
