// SPDX-License-Identifier: BSD-3-Clause
// A manager owns groups, and each group owns its devices: /devices/manager/GROUP/DEVICE.
#pragma once

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <chrono>
#include <map>
#include <string>
#include <utility>

namespace devices {

inline constexpr std::chrono::seconds fresh_for{10}, query_timeout{1};
inline constexpr std::chrono::hours forgotten_after{1};

struct temperature {
  double celsius = 0;
};
struct readings {
  std::map<std::string, double> celsius;
  std::map<std::string, std::string> missing;  // with the reason, such as `timeout`
};

struct report {
  std::string group, device;
  double celsius = 0;
  using reply = coppice::done;
};
struct query {
  std::string group;
  using reply = readings;
};
struct remove_group {
  std::string group;
  using reply = coppice::done;
};
struct measure {
  using reply = temperature;
};
struct stale {};
struct forgotten {};

/// Has a thermometer's last value. Once that is stale, requests wait for the next one.
class device : public coppice::actor<report, measure, stale, forgotten> {
 public:
  device() { on(stale{}); }

  coppice::done on(const report& r) {
    last_ = {r.celsius};
    postpone<measure>(*this, false);
    send_after("age", fresh_for, stale{});
    return {};
  }
  temperature on(const measure&) const { return last_; }
  void on(const stale&) {
    postpone<measure>(*this, true);
    send_after("age", forgotten_after, forgotten{});
  }
  void on(const forgotten&) { stop(); }  // it disappears from its group

 private:
  temperature last_;
};

/// Passes a report on to the child with this id, which is spawned at its first report.
template <class Child, class Parent>
void pass_down(Parent& parent, const std::string& id, const report& r,
               coppice::reply_slot<coppice::done> slot) {
  auto child = coppice::find_child<Child>(parent, id);
  if (!child) {
    const auto spawned = coppice::spawn_child<Child>(parent, {.id = id});
    if (!spawned) return slot.answer(spawned.error());
    child = *spawned;
  }
  coppice::delegate(parent, child, r, std::move(slot));
}

/// Reentrant, so that reports pass through while a query waits for them.
class group : public coppice::reentrant_actor<report, query> {
 public:
  void on(const report& r, coppice::reply_slot<coppice::done> slot) {
    pass_down<device>(*this, r.device, r, std::move(slot));
  }

  coppice::task<readings> on(const query&) {
    const auto members = coppice::children_of<device>(*this);
    // Half of the caller's time at most, so that a partial result still arrives.
    const auto timeout = coppice::time_left(*this, 2 * query_timeout) / 2;
    coppice::reply_set<temperature> replies{*this};
    for (const auto& [id, member] : members) replies.ask(member, measure{}, timeout);
    auto waiting = replies.all();
    const auto all = co_await waiting;

    readings found;
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (all[i]) found.celsius[members[i].first] = all[i]->celsius;
      else found.missing[members[i].first] = name(all[i].error().code());
    }
    co_return found;
  }
};

class manager : public coppice::actor<report, query, remove_group> {
 public:
  void on(const report& r, coppice::reply_slot<coppice::done> slot) {
    pass_down<group>(*this, r.group, r, std::move(slot));
  }
  void on(const query& q, coppice::reply_slot<readings> slot) {
    const auto found = coppice::find_child<group>(*this, q.group);
    if (found) coppice::delegate(*this, found, q, std::move(slot));
    else slot.answer(coppice::fail(coppice::failure_kind::not_found, "there is no such group"));
  }
  coppice::done on(const remove_group& r) {
    coppice::stop_child(*this, r.group);  // its devices end with it
    return {};
  }
};

}  // namespace devices
