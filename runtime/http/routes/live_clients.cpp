// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/live_clients_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/cluster/channel_registry_private.hpp>
#include <coppice/runtime/durable/rows/journal_feed_private.hpp>
#include <coppice/runtime/http/client_link_private.hpp>
#include <coppice/runtime/http/listener_metrics_private.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/routes/route_call_private.hpp>
#include <coppice/runtime/queue/detail/topic_builder.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

namespace coppice::http {

using notice_kind = detail::client_notice::kind;

live_clients::live_clients(const actor_base& router, detail::cell& here,
                           const routes_options& options, const std::vector<detail::route>& all)
    : router_(router),
      here_(here),
      options_(options),
      all_(all),
      subscribers_(std::make_shared<event_streams>(here.home().metrics.own(
          detail::metric_kind::counter, "coppice_http_slow_streams_total",
          "Event streams that were closed because their client fell behind.", {}))) {}

live_clients::~live_clients() {
  for (const auto& [route, feed] : feeds_) feed->set_observer(observer_name(route), {});
  for (const detail::route& route : all_)
    if (route.feed.hints) route.feed.hints->observe(&route, {});
  for (const auto& [id, c] : clients_) {
    if (const auto output = c.output.lock()) detail::client_link::release(*output, 1001);
    if (is_socket(c)) sockets_->add(-1);
  }
}

std::string live_clients::observer_name(std::size_t route) const {
  return here_.path() + ' ' + all_[route].pattern;
}

/// For any thread. Notices are not bounded by the mailbox, but by one frame for each socket.
std::function<void(detail::client_notice)> live_clients::notifier() const {
  return [to = detail::cell_ptr{&here_},
          incarnation = here_.incarnation()](detail::client_notice x) {
    auto* const notice = new detail::notice_node<detail::client_notice>{std::move(x), incarnation};
    if (to->push(notice) != detail::lane::outcome::put) detail::destroy(notice);
  };
}

bool live_clients::add_route(std::size_t number, const route_binding& bound) {
  const detail::route_feed& feed = all_[number].feed;
  const bool has_frames = all_[number].is == detail::route::kind::socket;
  if (has_frames) {
    detail::metric_registry& metrics = here_.home().metrics;
    sockets_ =
        &metrics.own(detail::metric_kind::gauge, "coppice_http_sockets", "Open WebSockets.", {});
    frames_ = &answered_frames(metrics, "reply");
    failed_frames_ = &answered_frames(metrics, "error");
    timeouts_ =
        &metrics.own(detail::metric_kind::counter, "coppice_http_socket_timeouts_total",
                     "WebSockets that were closed because a ping or a write timed out.", {});
  }
  if (feed.read) observe_journal(number);
  if (!feed.json_text) return true;
  const detail::cell* const address = detail_ref::get(feed.source);
  std::shared_ptr<detail::feed_context> source = detail::find_topic(here_.home(), address);
  if (!source) source = detail::find_channel(here_.home(), address);
  if (!source) return false;
  std::vector<std::size_t> selected;
  for (std::size_t i = 0; i < feed.key.names.size(); ++i)
    if (bound.has(feed.key.names[i])) selected.push_back(i);
  feeds_.emplace(number, source);
  source->set_observer(observer_name(number), [to = subscribers_, number, selected, has_frames,
                                               key_parts = feed.key_parts,
                                               json = feed.json_text](const void* event) {
    if (!event) return to->end(number);
    std::vector<std::string> parts = key_parts(event);
    for (std::size_t i = 0; i < selected.size(); ++i) parts[i].swap(parts[selected[i]]);
    parts.resize(selected.size());
    to->publish({number, detail::joined_key(parts)},
                [&] { return has_frames ? R"({"event":)" + json(event) + '}' : json(event); });
  });
  return true;
}

live_clients::client* live_clients::find(std::uint64_t id) {
  const auto found = clients_.find(id);
  return found == clients_.end() ? nullptr : &found->second;
}

// ---- opening and closing ------------------------------------------------------------------------

void live_clients::select(client& c, const request& asked) const {
  const detail::route& route = all_[c.route];
  const auto key_or = [&c](const detail::route_key& key, const char* fallback) {
    return key.names.empty() ? fallback : detail::joined_key(bound_key_parts(key, c.bound));
  };
  c.actor_key = key_or(route.key, "0");
  c.feed_key = key_or(route.feed.key, route.feed.read ? "0" : "");
  if (!route.feed.read) return;
  // A browser reconnects with its first URL, and the header.
  std::string_view last = header_in(asked, "last-event-id");
  if (last.empty() && asked.query.contains("after")) last = asked.query.at("after");
  c.cursor = journal_cursor::at(last);
  if (!c.cursor)
    throw detail::json_mistake{"after", "or Last-Event-ID must be 0, or the id of an entry"};
}

response live_clients::response_for(client& c) const {
  const auto output = std::make_shared<stream>(is_socket(c) ? stream_format::json_lines
                                                            : stream_format::event_stream);
  c.output = output;
  detail::client_link::of(*output).reset(
      new detail::client_link{[tell = notifier(), id = c.id] {
                                tell({notice_kind::closed, id});
                              },
                              [tell = notifier(), id = c.id](std::string text) {
                                tell({notice_kind::frame, id, std::move(text)});
                              },
                              options_.body_bytes, options_.ping_interval, timeouts_});
  if (is_socket(c)) return {.status = 101, .records = output};
  return {.content_type = "text/event-stream",
          .headers = {{"X-Accel-Buffering", "no"}},  // or nginx holds the events back
          .records = output};
}

void live_clients::open(std::size_t route, const request& asked, detail::bound_fields bound,
                        detail::route_call call) {
  client made{++last_id_, route, std::move(bound), here_.now(), call.caller_fields};
  try {
    select(made, asked);
  } catch (const detail::json_mistake& wrong) {
    return call.reject(wrong, call.caller_fields);
  }
  if (clients_.size() >= options_.streams)
    return call.respond(problem({503, "too many event streams are open", "try again later"}));
  client& c = clients_.emplace(last_id_, std::move(made)).first->second;
  c.opening.emplace(std::move(call), response_for(c));
  if (is_socket(c)) sockets_->add(1);
  if (c.cursor || all_[route].presence || options_.max_lifetime.count() > 0) arm_tick();
  if (const auto feed = feeds_.find(route); feed != feeds_.end()) {
    subscribers_->add({route, c.feed_key}, c.output.lock());
    // A browser reconnects after the end of a stream, but not after an error.
    if (feed->second->is_interrupted()) return close(c);
  }
  if (!c.cursor) return all_[route].presence ? announce(c) : accept(c);
  followers_.insert({{route, detail::route_hash(c.feed_key)}, c.id});
  want_read(c);
  start_reads();
}

void live_clients::accept(client& c) {
  if (c.opening) c.opening->first.respond(std::move(c.opening->second));
  c.opening.reset();
}

void live_clients::refuse(client& c, const error& why) {
  if (c.opening) c.opening->first.fail(why);
  c.opening.reset();
  close(c);
}

void live_clients::close(client& c, std::uint16_t code) {
  if (const auto output = c.output.lock()) detail::client_link::release(*output, code);
  accept(c);
  if (is_socket(c)) sockets_->add(-1);
  if (c.renew_at != 0) note_departure(c);
  followers_.erase({{c.route, detail::route_hash(c.feed_key)}, c.id});
  clients_.erase(clients_.find(c.id));
}

void live_clients::close_all() {
  while (!clients_.empty()) refuse(clients_.begin()->second, error{errc::stopped});
  send_departures();
}

// ---- notices ------------------------------------------------------------------------------------

void live_clients::on(const detail::client_notice& notice) {
  if (notice.what == notice_kind::timer) on_tick();
  else if (notice.what == notice_kind::appended) take_hints();
  else if (client* const c = find(notice.client))
    notice.what == notice_kind::frame ? on_frame(*c, notice.text) : close(*c);
  start_reads();
  send_departures();
}

void live_clients::on_frame(client& c, const std::string& text) {
  if (const auto most = options_.max_lifetime.count();
      most > 0 && here_.now() - c.opened_at >= most)
    return close(c);
  c.has_frame = true;
  detail::route_call call{router_};
  call.caller_fields = c.caller_fields;
  call.to_socket = [this, id = c.id](const response& with, const cause_ptr& why) {
    answers_.add(with.status, why);
    (with.status == 200 ? frames_ : failed_frames_)->add(1);
    client* const to = find(id);
    if (to) to->has_frame = false;
    const auto output = to ? to->output.lock() : nullptr;
    std::string line = (with.status == 200 ? R"({"reply":)" : R"({"error":)") + with.body;
    line.back() = '}';  // replaces the line break
    if (output) detail::client_link::push(*output, line);
  };
  forward_input(all_[c.route], here_, {text, nullptr, c.bound, options_.depth}, call);
}

void live_clients::arm_tick() {
  constexpr std::int64_t tick_ms = 100;
  if (!std::exchange(is_ticking_, true))
    here_.arm_timer({}, tick_ms, 0, new detail::event_node<detail::client_notice>({}), nullptr);
}

void live_clients::on_tick() {
  const detail::tick now = here_.now(), lifetime = options_.max_lifetime.count();
  int renewals_left = 1'000;  // they share no slots, which one slow actor could fill
  for (auto next = clients_.begin(); next != clients_.end();) {
    client& c = (next++)->second;
    if (c.opening) continue;
    if (c.cursor && !c.is_reading && now >= c.read_at) want_read(c);
    if (lifetime > 0 && now - c.opened_at >= lifetime && !c.has_frame) close(c);
    else if (c.renew_at != 0 && now >= c.renew_at && renewals_left-- > 0) announce(c);
  }
  is_ticking_ = false;
  if (!clients_.empty()) arm_tick();
}

}  // namespace coppice::http
