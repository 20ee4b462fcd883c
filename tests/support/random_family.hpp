// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

/// Actors that spawn, stop, crash and kill at random in a tree of four levels, and a census that
/// checks their lifetimes and messages.
namespace random_family {

/// Thread-safe.
class census {
 public:
  /// Returns the incarnation's unique number. `parent`: that of its owner, or 0.
  std::uint64_t enter(const std::string& path, std::uint64_t parent) {
    const std::lock_guard lock{mutex_};
    if (!alive_.emplace(path, ++births_).second) faults_ += path + " has two incarnations\n";
    const auto above = alive_.find(path.substr(0, path.rfind('/')));
    if (parent != 0 && (above == alive_.end() || above->second != parent))
      faults_ += path + " has started after its parent's end\n";
    return births_;
  }
  void leave(const std::string& path) {
    const std::lock_guard lock{mutex_};
    alive_.erase(path);
    const auto below = alive_.lower_bound(path + '/');
    if (below != alive_.end() && below->first.starts_with(path + '/'))
      faults_ += below->first + " has outlived its parent\n";
  }
  /// After all actors should have ended.
  std::string faults() {
    const std::lock_guard lock{mutex_};
    return alive_.empty() ? faults_ : faults_ + alive_.begin()->first + " is still alive\n";
  }

  std::atomic<std::uint64_t> sent{0}, handled{0}, dead{0}, leaves{0};

 private:
  std::mutex mutex_;
  std::map<std::string, std::uint64_t> alive_;
  std::uint64_t births_ = 0;
  std::string faults_;
};

/// Makes an actor or one of its descendants do something that follows from `choice`.
struct stir {
  static constexpr std::string_view name = "family.stir";
  std::uint64_t choice = 0;
  std::string family = "k";
  static constexpr auto key = &stir::family;
  using reply = coppice::done;
};
struct parcel {};
struct survey {
  using reply = coppice::done;
};

template <class... More>
class member : public coppice::actor<stir, parcel, survey, More...> {
 public:
  explicit member(census* all, std::uint64_t parent = 0, int level = 1, std::uint64_t seed = 1)
      : all_(*all), number_(all->enter(this->path(), parent)), level_(level) {
    random_.seed(static_cast<std::uint32_t>(seed + this->incarnation()));
    if (level_ == levels) ++all_.leaves;
    else if (one_in(2)) child_named("a");
  }
  ~member() { all_.leave(this->path()); }

  coppice::task<> started() {
    auto waiting = sometimes_wait();
    co_await waiting;
    if (level_ > 1 && one_in(20)) throw std::runtime_error{"a failed start"};
    if (level_ > 1 && one_in(20)) this->ignore();
  }
  coppice::task<> stopping(const coppice::exit_reason&) { return sometimes_wait(); }
  void on(const parcel&) { ++all_.handled; }
  coppice::task<coppice::done> on(const survey&) {
    coppice::reply_set<coppice::done> replies{*this, 2};
    for (const auto& [id, child] : coppice::children_of<member<>>(*this))
      replies.ask(child, survey{}, std::chrono::seconds{1});
    auto waiting = replies.all();
    co_await waiting;
    co_return coppice::done{};
  }
  void on(const stir& s, coppice::reply_slot<coppice::done> slot) {
    random_.seed(static_cast<std::uint32_t>(s.choice));
    if (level_ < levels && !one_in(level_ == 1 ? 12 : 5)) {
      const auto child = child_named(any_id());
      send_parcel(child);
      return delegate(*this, child, stir{random_() ^ s.choice >> 8U}, std::move(slot));
    }
    slot.answer(coppice::done{});
    switch (random_() % 8) {
      case 0: throw std::runtime_error{"a crash"};
      case 1: return this->stop();
      case 2: return this->exit(this->self(), coppice::exit_reason::kill());
      case 3:
        return this->exit(coppice::find_child<member<>>(*this, any_id()),
                          coppice::exit_reason::kill());
      case 4: return coppice::postpone<parcel>(*this, one_in(2));
      case 5: return this->send(this->self(), survey{});
      default:
        if (const std::string id = any_id(); coppice::stop_child(*this, id))
          send_parcel(child_named(id));
    }
  }

 private:
  static constexpr int levels = 4;
  using child_ref = coppice::ref<stir, parcel, survey>;

  bool one_in(unsigned n) { return random_() % n == 0; }
  std::string any_id() { return one_in(2) ? "a" : one_in(2) ? "b" : "c"; }
  coppice::task<> sometimes_wait() {
    if (!one_in(4)) co_return;
    auto waiting = this->pause(std::chrono::milliseconds{random_() % 2});
    co_await waiting;
  }

  child_ref child_named(const std::string& id) {
    using std::chrono::milliseconds;
    if (auto known = coppice::find_child<member<>>(*this, id)) return known;
    coppice::spawn_child_options options{.id = id,
                                         .restart = static_cast<coppice::restart>(random_() % 3)};
    if (one_in(4))
      options.shutdown = one_in(2) ? coppice::brutal_kill : coppice::shutdown{milliseconds{1}};
    if (one_in(8)) options.start_deadline = milliseconds{1};
    if (options.restart != coppice::temporary && one_in(3)) {
      options.backoff = {milliseconds{1}, milliseconds{4}, 2};
      options.park = one_in(2);
    }
    return coppice::spawn_child<member<>>(*this, options, &all_, number_, level_ + 1, random_())
        .value();
  }

  /// Its envelope tells the census when it is counted as a dead letter.
  void send_parcel(const child_ref& to) {
    namespace detail = coppice::detail;
    struct tracked : detail::event_node<parcel> {
      explicit tracked(census& of) : event_node(parcel{}), all(of) {}
      census& all;
    };
    static const detail::node_type record = [] {
      detail::node_type type = tracked::type_record;
      type.destroy = [](detail::node* x) noexcept { delete static_cast<tracked*>(x); };
      type.on_dead_letter = [](const detail::node* x, coppice::dead_letter_reason) noexcept {
        ++static_cast<const tracked*>(x)->all.dead;
      };
      return type;
    }();
    auto* const x = new tracked{all_};
    x->type = &record;
    ++all_.sent;
    coppice::detail_ref::get(to)->send(x);
  }

  census& all_;
  const std::uint64_t number_;
  const int level_;
  std::minstd_rand random_;
};

}  // namespace random_family
