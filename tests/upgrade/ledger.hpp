// SPDX-License-Identifier: BSD-3-Clause
// Durable actors, a durable singleton and queues, for ledger.py. With APPENDED_FIELD defined, the
// state and the messages have one more field, `bonus`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common.hpp"

namespace upgrade::ledger {

/// Lists every applied message, so that a lost, repeated or reordered one is visible.
struct history {
  std::vector<std::int64_t> ids{};
#ifdef APPENDED_FIELD
  std::int64_t bonus = 0;
#endif
};

/// A message with a key.
struct entry {
  static constexpr std::string_view name = "upgrade.entry";
  std::string account{}, mode{};
  std::int64_t id = 0;
#ifdef APPENDED_FIELD
  std::int64_t bonus = 0;
#endif
  static constexpr auto key = &entry::account;
  using reply = coppice::done;
};

/// A message without a key.
struct note {
  static constexpr std::string_view name = "upgrade.note";
  std::string mode{};
  std::int64_t id = 0;
#ifdef APPENDED_FIELD
  std::int64_t bonus = 0;
#endif
  using reply = coppice::done;
};

struct listing {
  std::string text;  ///< the bonus, then the ids
};
struct list_history {
  static constexpr std::string_view name = "upgrade.list_history";
  std::string account;
  static constexpr auto key = &list_history::account;
  using reply = listing;
};
struct erase_history {
  static constexpr std::string_view name = "upgrade.erase_history";
  std::string account;
  static constexpr auto key = &erase_history::account;
  using reply = coppice::done;
};

/// During an outage, a message of mode `defer` awaits a retry and a message of mode `reject`
/// becomes a dead letter.
template <class Message>
class book : public coppice::durable<history, Message, list_history, erase_history> {
 public:
  coppice::result<coppice::done> on(const Message& message) {
    if (message.mode != "apply" && is_outage()) {
      if (message.mode == "defer") return coppice::retry_later("deferred by the test");
      return coppice::fail(coppice::failure_kind::conflict, "rejected by the test");
    }
    this->change().ids.push_back(message.id);
#ifdef APPENDED_FIELD
    this->change().bonus += message.bonus;
#endif
    return coppice::done{};
  }
  listing on(const list_history&) {
#ifdef APPENDED_FIELD
    std::string text = std::to_string(this->state().bonus);
#else
    std::string text = "0";
#endif
    for (const std::int64_t id : this->state().ids) (text += ' ') += std::to_string(id);
    return {std::move(text)};
  }
  coppice::done on(const erase_history&) {
    this->erase();
    return {};
  }
};

struct targets {
  coppice::ref<entry, list_history, erase_history> accounts;
  coppice::ref<note, list_history> journal;
  coppice::ref<entry> entries{};
  coppice::ref<note> notes{}, backlog{};
  coppice::ref<http::request> api{};
};

/// Turns one HTTP request into one request to the group or queue that the path names. Paths
/// below `/api/` go to the routes of the service's other parts.
class gateway : public coppice::actor<http::request> {
 public:
  explicit gateway(targets to) : to_(std::move(to)) {}

  void on(const http::request& r, coppice::reply_slot<http::response> slot) {
    if (r.path.starts_with("/api/")) return forward(to_.api, r, std::move(slot));
    const std::string& key = r.query.at("key");
    if (r.method == "GET") {
      if (r.path == "/journal") return forward(to_.journal, list_history{key}, std::move(slot));
      return forward(to_.accounts, list_history{key}, std::move(slot));
    }
    if (r.path == "/erase") return forward(to_.accounts, erase_history{key}, std::move(slot));
    if (r.path == "/accounts") return forward(to_.accounts, filled(entry{key}, r), std::move(slot));
    if (r.path == "/entries") return forward(to_.entries, filled(entry{key}, r), std::move(slot));
    if (r.path == "/journal") return forward(to_.journal, filled(note{}, r), std::move(slot));
    forward(r.path == "/notes" ? to_.notes : to_.backlog, filled(note{}, r), std::move(slot));
  }

 private:
  template <class Message>
  static Message filled(Message message, const http::request& r) {
    message.mode = r.query.at("mode");
    message.id = std::stoll(r.query.at("id"));
#ifdef APPENDED_FIELD
    message.bonus = std::stoll(r.query.at("bonus"));
#endif
    return message;
  }

  static http::response response_of(const coppice::done&) { return {}; }
  static http::response response_of(const listing& reply) { return {.body = reply.text}; }
  static http::response response_of(const http::response& reply) { return reply; }

  template <class Ref, class Request>
  void forward(const Ref& to, Request request, coppice::reply_slot<http::response> slot) {
    ask(to, std::move(request), 60s)
        .then([slot =
                   std::move(slot)](const coppice::result<typename Request::reply>& reply) mutable {
          slot.answer(reply ? response_of(*reply) : http::refusal(500, reply.error().message()));
        });
  }

  targets to_;
};

/// Returns the gateway.
inline coppice::ref<http::request> add(coppice::children& top, coppice::ref<http::request> api) {
  const coppice::retry_options retry{50ms, 500ms, 5};
  targets to{top.keyed<book<entry>>("accounts"), top.singleton<book<note>>("journal")};
  to.entries =
      top.queue<entry>({.id = "entries", .retry = retry, .time_to_live = ten_years}, to.accounts);
  to.notes =
      top.queue<note>({.id = "notes", .retry = retry, .time_to_live = ten_years}, to.journal);
  to.backlog =
      top.queue<note>({.id = "backlog", .retry = retry, .time_to_live = ten_years}, to.journal);
  to.api = std::move(api);
  return top.add<gateway>("gateway", to);
}

}  // namespace upgrade::ledger
