// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/shape.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/broker_bridge.hpp>
#include <coppice/runtime/queue/detail/broker_intake.hpp>
#include <coppice/runtime/queue/detail/partition.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Events that wait in a safe place for their consumers, see `children::queue`.
namespace coppice::detail {

/// One of 32 that a queue is made of. They are the actors of a keyed group, so that each is served
/// by one of the nodes, and taken over by another when that is lost.
template <request_event E>
class queue_lane final
    : public durable<lane_state, E, queue_call, lane_go, lane_look, queue_stray> {
  static_assert(std::is_same_v<typename E::reply, done>,
                "coppice: an event of a queue is answered when it is written down, not when it is "
                "handled: its reply is coppice::done");
  static_assert(!wire_name<E>().empty(),
                "coppice: an event of a queue outlives this program: give it a `static constexpr "
                "std::string_view name`");

 public:
  static constexpr std::uint32_t always = queue_lanes;
  using look_around = lane_look;

  /// Events with one key are in one lane, and so keep their order.
  static std::string key_for(keyed_group& group, const E& event, const call_mark* mark) {
    if constexpr (keyed_event<E>) return std::to_string(route_hash(key_of(event)) % always);
    else return group.any_key(mark);
  }

  static std::string key_for(keyed_group& group, const queue_stray&, const call_mark* mark) {
    return group.any_key(mark);
  }
  static const schema& own_schema() { return schema_of<E>(); }

  explicit queue_lane(const std::shared_ptr<queue_post>& post)
      : desk_(*this, this->keeper_, this->state_, post) {}

  result<done> on(const E& event) {
    writer to{desk_.blank()};
    encode(to, event);
    return desk_.put(hash_of(event), to.failure());
  }
  result<done> on(const queue_stray& event) { return desk_.put(event); }
  task<result<queue_report>> on(const queue_call& call) {
    queue_report report;
    for (auto question = desk_.question(call); question;) {
      auto asked = this->ask(this->keeper_.at(), *question, reading_time);
      const auto found = co_await asked;
      if (!found) co_return found.error();
      question = desk_.read(call, *found, std::move(*question), report);
      if (!question) break;
      auto saved = this->save_so_far();  // one commit cannot hold all dead letters
      co_await saved;
    }
    while (desk_.drop_some(call, report)) {
      auto saved = this->save_so_far();
      co_await saved;
    }
    desk_.answer(call, report);
    co_return report;
  }
  void on(const lane_go&) { desk_.hand_out(); }
  void on(const lane_look&) { this->keeper_.hold(new held_nothing); }  // which is confirmed first

  task<> started() {
    while (auto question = desk_.next_question()) {
      auto asked = this->actor_base::ask(this->keeper_.at(), std::move(*question), reading_time);
      const auto rows = co_await asked;
      desk_.take_rows(rows.value());
    }
    desk_.open();
  }
  task<> stopping(const exit_reason&) {
    desk_.close();
    while (desk_.is_busy()) {
      auto short_pause = this->pause(std::chrono::milliseconds{5});
      co_await short_pause;
      this->keeper_.hold(new held_nothing);  // it ends at once when another node has taken over
      auto saved = this->save_so_far();  // it may be killed before the last one has ended
      co_await saved;
    }
    desk_.say_goodbye();
  }

 private:
  static constexpr std::chrono::milliseconds reading_time{5'000};

  static std::uint32_t hash_of(const E& event) {
    if constexpr (keyed_event<E>)
      return static_cast<std::uint32_t>(route_hash(key_of(event)) >> 32) | 1;
    else return lane_book::no_key;
  }

  queue_desk desk_;
};

/// An event that is a message of other programs, too, has one field, a text, and says
/// `static constexpr bool bare = true;`.
template <class E>
consteval bool is_bare() {
  if constexpr (requires {
                  { *&E::bare } -> std::convertible_to<bool>;
                })
    return E::bare;
  else return false;
}

/// There is something to hear of the broker, or time has passed.
struct look_at_broker {
  using runtime_only = void;
};

/// A queue whose events wait with a broker. What that cannot take, and what has failed, is kept in
/// the store, by the lanes behind this; so tries, pauses and dead letters are the same for all.
///
/// It puts and takes over connections of their own: a broker that takes nothing more goes on to
/// hand out.
template <request_event E>
class queue_front final : public actor<E, look_at_broker> {
 public:
  /// `takes`: this node hands events out, too.
  queue_front(std::shared_ptr<queue_post> post, std::shared_ptr<event_broker> to, ref<E> lanes,
              bool takes)
      : post_(std::move(post)),
        lanes_(std::move(lanes)),
        strays_(detail_ref::make<ref<queue_stray>>(detail_ref::get(lanes_))),
        takes_(takes && post_->consumer),
        puts_(std::move(to), [this] { return this->cell_->home().time(); }) {}

  void started() {
    if (!is_bare<E>()) puts_.attach_names(post_->own.names);
    if (takes_)
      source_.emplace(this->cell_->home().open_broker(post_->spec.id),
                      [this] { return this->cell_->home().time(); });
    this->send_every(glance, look_at_broker{});
    go_on();
  }
  /// What is in hand is handled, and confirmed.
  task<> stopping(const exit_reason&) {
    takes_ = false;
    while ((asked_ > 0 && !this->cell_->home().attempts.has_expired()) || leaving_ > 0 ||
           puts_.size() > 0) {
      auto short_pause = this->pause(std::chrono::milliseconds{10});
      co_await short_pause;
      go_on();
    }
  }
  void on(const E& event, reply_slot<done> slot) {
    const request* const asked = detail_slot::peek(slot);
    if (const call_mark* const mark = asked ? asked->mark() : nullptr; mark && mark->original) {
      const original_message& m = *mark->original;
      return put_in_store(strays_, queue_stray{m.shape, m.fields, std::string{names_of(m)}},
                          std::move(slot));
    }
    const char* wrong = nullptr;
    std::string body = body_of(event, wrong);
    if (const auto fits = check_size(body.size(), wrong); !fits) return refuse(slot, fits.error());
    if (puts_.size() >= post_->spec.most || puts_.bytes() > most_bytes)
      return refuse(slot,
                    error_access::refusal(error{errc::overloaded, "the broker is slow, and " +
                                                                      std::to_string(puts_.size()) +
                                                                      " events wait for it"}));
    puts_.add(std::move(body), std::move(slot));
    go_on();
  }
  void on(const look_at_broker&) { go_on(); }

 private:
  static constexpr std::chrono::milliseconds glance{200}, store_time{60'000};
  /// RabbitMQ takes back what has not been confirmed after 30 minutes.
  static constexpr std::chrono::milliseconds longest_each{25 * 60'000};
  static constexpr std::size_t most_bytes = std::size_t{64} << 20;

  static std::string body_of(const E& event, const char*& wrong) {
    if constexpr (is_bare<E>()) {
      const auto& [text] = event;
      return text;
    } else {
      std::vector<std::byte> bytes;
      writer to{bytes};
      to.text(shape_of<E>());
      encode(to, event);
      wrong = to.failure();
      return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
    }
  }
  static bool read(const std::string& body, std::string_view names, E& into) {
    if constexpr (is_bare<E>()) {
      auto& [text] = into;
      text = body;
      return true;
    } else {
      reader from{std::as_bytes(std::span{body}), 64 * body.size() + 65'536};
      std::string_view theirs;
      return from.text(theirs) && schema_conflict({theirs, names}, schema_of<E>()).empty() &&
             !has_more_fields(theirs, schema_of<E>().shape) && decode(from, into);
    }
  }
  static E event_in(const std::string& body) {
    E event{};
    read(body, {}, event);
    return event;
  }
  static bool is_storable(const std::string& body) {
    std::vector<std::byte> stored;
    writer to{stored};
    encode(to, event_in(body));
    return check_size(stored.size(), to.failure()).has_value();
  }

  void refuse(reply_slot<done>& slot, const error& why) {
    post_->refused.add(1);
    fail_put(slot, why);
  }
  void fail_put(reply_slot<done>& slot, const error& why) {
    if (slot) return slot.answer(why);
    this->cell_->home().dead(dead_letter_reason::overflow, &post_->event, this->cell_);
  }
  template <class Message>
  void put_in_store(const ref<Message>& to, Message message, reply_slot<done> from) {
    ++leaving_;
    this->ask(to, std::move(message), store_time)
        .then([this, slot = std::make_shared<reply_slot<done>>(std::move(from))](
                  const result<done>& kept) {
          --leaving_;
          if (kept) slot->answer(kept);
          else fail_put(*slot, kept.error());  // no refusal: the broker may have it as well
        });
  }
  bool delivers() const {
    return takes_ && post_->open_lanes.load(std::memory_order_relaxed) > 0 &&
           !this->cell_->home().attempts.is_closed(post_->gate_slot);
  }

  /// The prefetch count; 0: no subscription. Changing it closes the connection, so an open one is
  /// kept while messages are in flight.
  std::uint32_t in_hand() {
    if (delivers() && intake_.may_subscribe()) in_hand_ = post_->spec.in_hand;
    else if (asked_ == 0 || !source_->is_open()) in_hand_ = 0;
    return in_hand_;
  }

  void go_on() {
    const auto begun = this->cell_->home().time();
    broker_window::actions put = puts_.go_on(0);
    for (reply_slot<done>& slot : put.kept) slot.answer(done{});
    post_->puts.add(static_cast<double>(put.kept.size()));
    for (broker_window::put& p : put.to_store)
      put_in_store(lanes_, event_in(p.body), std::move(p.slot));
    if (!put.trouble.empty() && !std::exchange(in_trouble_, true))
      log(*this, log_level::warning, "the broker is away; meanwhile events go into the store",
          {{"queue", post_->spec.id}, {"why", put.trouble}});
    if (!put.kept.empty() && std::exchange(in_trouble_, false))
      log(*this, log_level::info, "the broker is back", {{"queue", post_->spec.id}});
    const auto look = [to = cell_ptr{this->cell_}] {
      to->send(new event_node<look_at_broker>({}));
    };
    puts_.wait(look);
    // To open one may take two seconds; meanwhile nobody is answered.
    if (!source_ || this->cell_->home().time() - begun > glance) return;
    consume();
    source_->wait(look);
  }

  void consume() {
    broker_window::actions next = source_->go_on(in_hand());
    if (!next.trouble.empty() && !std::exchange(cut_off_, true))
      log(*this, log_level::warning, "the broker hands out nothing",
          {{"queue", post_->spec.id}, {"why", next.trouble}});
    if (source_->is_open()) cut_off_ = false;
    if (!next.warning.empty())
      log(*this, log_level::warning, next.warning, {{"queue", post_->spec.id}});
    if (next.lost) intake_.connection_lost();
    log_suspension();
    for (event_broker::taken& t : next.events)
      if (const std::uint64_t tag = t.tag; !intake_.receive(std::move(t))) source_->confirm(tag);
    if (delivers())
      for (broker_intake::message& t : intake_.take_ready()) hand_out(std::move(t));
  }
  void log_suspension() {
    const bool suspended = !intake_.may_subscribe();
    if (std::exchange(suspended_, suspended) == suspended) return;
    log(*this, suspended ? log_level::warning : log_level::info,
        suspended ? "consuming from the broker is suspended until the store accepts the messages "
                    "already received"
                  : "consuming from the broker is resumed",
        {{"queue", post_->spec.id}});
  }

  void hand_out(broker_intake::message&& t) {
    E event{};
    if (!read(t.body, t.names, event)) return keep_unread(std::move(t));
    // Its last consumer may have died of it: the lanes know what to do with such events.
    if (t.again) return keep(std::move(t));
    ++asked_;
    deliver_from_broker(
        *this->cell_, *post_, new request_node<E>(std::move(event)),
        std::min(post_->spec.each, longest_each).count(),
        [this, t = std::move(t)](const result<void>& handled) mutable {
          --asked_;
          if (handled) {
            post_->handled.add(1);
            return acknowledge(t);
          }
          const error& why = handled.error();
          // One that has waited too long goes there too, before the broker takes it back.
          if (!why.not_executed() || !is_nobody_there(why.code()) || why.code() == errc::expired)
            return keep(std::move(t));
          intake_.retry(std::move(t));  // again at the next glance
        });
  }
  void acknowledge(broker_intake::message& t) {
    if (intake_.finish(t)) source_->confirm(t.tag);
  }
  /// Moves a message from the broker to the store. The ask has no timeout: a write that timed out
  /// would still be committed later, and each repeat would add a copy.
  void keep(broker_intake::message&& t) {
    if (!intake_.begin_write(t)) return;
    ++asked_;
    E event = event_in(t.body);
    this->ask(lanes_, std::move(event), longest_wait)
        .then([this, t = std::move(t)](const result<done>& kept) mutable {
          --asked_;
          if (kept) return acknowledge(t);
          t.again = kept.error().code() != errc::limit;  // full or too large: the consumer again
          if (!is_storable(t.body)) intake_.release(t);
          intake_.retry(std::move(t));
        });
  }
  /// The same for a message that this build cannot decode.
  void keep_unread(broker_intake::message&& t) {
    if (!intake_.begin_write(t)) return;
    ++asked_;
    queue_stray event = stray_in(t);
    this->ask(strays_, std::move(event), longest_wait)
        .then([this, t = std::move(t)](const result<done>& kept) mutable {
          --asked_;
          if (kept) return acknowledge(t);
          if (kept.error().code() != errc::invalid) return intake_.retry(std::move(t));
          intake_.release(t);
          log(*this, log_level::warning, "a message that cannot be read stays with the broker",
              {{"queue", post_->spec.id}, {"why", kept.error().message()}});
        });
  }

  const std::shared_ptr<queue_post> post_;
  const ref<E> lanes_;
  const ref<queue_stray> strays_;  ///< the same
  bool takes_;
  broker_window puts_;
  std::optional<broker_window> source_;  ///< of what is handed out
  std::uint32_t in_hand_ = 0;
  std::size_t asked_ = 0;  ///< of what was taken: with the consumer, or in flight into the store
  std::size_t leaving_ = 0;  ///< of what was put: in flight into the store
  broker_intake intake_;
  bool suspended_ = false;  ///< as last logged
  bool in_trouble_ = false, cut_off_ = false;  ///< when putting, and when taking
};

}  // namespace coppice::detail
