// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/http/answer_recorder_private.hpp>
#include <coppice/runtime/http/routes/event_streams_private.hpp>
#include <coppice/runtime/http/routes/journal_cursor_private.hpp>
#include <coppice/runtime/http/routes/route_rules_private.hpp>

#include <deque>
#include <map>
#include <set>
#include <span>
#include <string_view>

namespace coppice::detail {
class feed_context;
}

namespace coppice::http {

/// The event streams and sockets of a router. It runs on that actor, and their connections own
/// their streams.
class live_clients {
 public:
  live_clients(const actor_base& router, detail::cell& here, const routes_options& options,
               const std::vector<detail::route>& all);
  ~live_clients();
  live_clients(const live_clients&) = delete;
  live_clients& operator=(const live_clients&) = delete;

  /// Subscribes to the route's feed. False: that is no topic, channel or journal.
  bool add_route(std::size_t number, const route_binding& bound);
  void open(std::size_t route, const request& asked, detail::bound_fields bound,
            detail::route_call call);
  void on(const detail::client_notice& notice);
  void close_all();
  /// Whether all actors have been told of their closed sockets.
  bool is_settled() const noexcept { return notifications_ == 0 && departures_.empty(); }

 private:
  struct client {
    std::uint64_t id;
    std::size_t route;
    detail::bound_fields bound;
    detail::tick opened_at;
    std::span<const std::string_view> caller_fields;
    std::weak_ptr<stream> output{};
    /// Until it has its position and the actor has accepted it.
    std::optional<std::pair<detail::route_call, response>> opening{};
    bool has_frame = false;  ///< in flight

    std::string feed_key{};
    std::optional<journal_cursor> cursor{};
    bool is_reading = false;  ///< or waiting in `readers_`
    bool may_have_more = false;
    detail::tick read_at = 0;  ///< if no hint comes before

    std::string actor_key{};
    detail::tick renew_at = 0;  ///< 0: the actor has not been told of it
  };
  using subject = std::pair<std::size_t, std::uint64_t>;  ///< a route, and the hash of a key
  struct hint_box;
  struct departure {
    std::size_t route;
    std::string actor_key, socket;
    std::map<std::string, std::string> fields;
  };

  client* find(std::uint64_t id);
  bool is_socket(const client& c) const { return all_[c.route].is == detail::route::kind::socket; }
  std::string observer_name(std::size_t route) const;
  std::function<void(detail::client_notice)> notifier() const;
  /// Throws `json_mistake`.
  void select(client& c, const request& asked) const;
  response response_for(client& c) const;
  void accept(client& c);
  /// Also responds with `why` if the client is still waiting for that.
  void refuse(client& c, const error& why);
  void close(client& c, std::uint16_t code = 1001);
  void on_frame(client& c, const std::string& text);
  void on_tick();
  void arm_tick();

  // live_journals.cpp
  void observe_journal(std::size_t route);
  void take_hints();
  void want_read(client& c);
  void start_reads();
  void on_page(client& c, result<detail::json_page> page);

  // live_presence.cpp
  void announce(client& c);
  void note_departure(const client& c);
  void send_departures();

  static constexpr std::size_t max_notifications = 256;
  static constexpr detail::tick never = INT64_MAX, retry_ms = 1'000;

  const actor_base& router_;
  detail::cell& here_;
  const routes_options& options_;
  const std::vector<detail::route>& all_;
  std::map<std::uint64_t, client> clients_;
  std::uint64_t last_id_ = 0;
  bool is_ticking_ = false;
  detail::metric_series *sockets_ = nullptr, *frames_ = nullptr, *failed_frames_ = nullptr;
  detail::metric_series* timeouts_ = nullptr;
  const answer_recorder answers_{here_, detail::failure_type::frame};

  const std::shared_ptr<event_streams> subscribers_;
  std::map<std::size_t, std::shared_ptr<detail::feed_context>> feeds_;  ///< by route

  std::shared_ptr<hint_box> hints_;
  std::set<std::pair<subject, std::uint64_t>> followers_;
  std::deque<std::uint64_t> readers_;
  std::size_t reads_ = 0;  ///< in flight
  bool is_starting_reads_ = false;

  std::string socket_prefix_;  ///< unique to this incarnation
  std::deque<departure> departures_;
  std::size_t notifications_ = 0;  ///< of departures, in flight
  bool is_sending_departures_ = false;
};

}  // namespace coppice::http
