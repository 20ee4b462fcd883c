// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/exchange_private.hpp>

#include <utility>

/// Watches and links between actors of the two nodes, and exit signals.
namespace coppice::wire {

using detail::control;
using detail::notice_node;
using detail::reader;
using detail::request;

namespace {

/// Identifies the actor that a proxy represents. One actor may have two proxies, by path and by
/// ref.
std::uint64_t number_there(const cell& proxy) {
  return (*address_of(proxy))->number.load(std::memory_order_relaxed);
}

}  // namespace

std::optional<watch_table::watch> actor_session::watching(const cell& watcher,
                                                          std::uint64_t watched, bool no_more) {
  std::lock_guard lock{mutex_};
  const std::uint64_t number = number_there(watcher);
  return no_more ? watches_.take(number, watched) : watches_.find(number, watched);
}

/// Removes the watch under one of its addresses. Returns the watcher if that was the last one.
cell_ptr actor_session::give_up_watch(const cell& watcher, std::uint64_t watched, bool pinned) {
  std::lock_guard lock{mutex_};
  return watches_.give_up(number_there(watcher), watched, pinned);
}

void actor_session::expect_ends(const cell& watcher, std::uint32_t incarnation, const cell& proxy) {
  std::lock_guard lock{mutex_};
  if (!closed()) watched_there_[{watcher.number(), proxy.number()}] = incarnation;
}

void actor_session::expect_no_ends(const cell& watcher, const cell& proxy) noexcept {
  std::lock_guard lock{mutex_};
  watched_there_.erase({watcher.number(), proxy.number()});
}

bool actor_session::on_relation(message_kind what, reader& from) {
  std::uint32_t to = 0, incarnation = 0;
  if (!get_number(from, to)) return false;
  const cell_ptr other = get_ref(from, ref_use::runtime);
  if (!from.ok()) return false;
  if (what == message_kind::watch && !get_number(from, incarnation)) return false;
  bool pinned = false;
  if ((what == message_kind::watch || what == message_kind::unwatch) && !from.boolean(pinned))
    return false;
  const auto* remote = other ? address_of(*other) : nullptr;
  if (!remote || (*remote)->peer != &with_) return from.fail("a watch or link has no source actor");
  const cell_ptr who = exported(to);
  if (!who) return true;
  if (what == message_kind::watch) {
    begin_watch(other, who, incarnation, pinned);
  } else if (what == message_kind::unwatch) {
    if (const auto last = give_up_watch(*other, who->number(), pinned))
      who->tell(control::unwatch, {}, last.get());
  } else {
    change_link(other, who, what == message_kind::link);
  }
  return true;
}

/// Why the peer's actor may not watch or link to `whom`; null: it may.
const char* actor_session::obstacle(const cell& whom, std::string_view permission) {
  if (!may(whom.path(), permission)) {
    with_.counts.denied.fetch_add(1, std::memory_order_relaxed);
    with_.violation(permission == link_permission ? "it may not link to this actor"
                                                  : "it may not watch this actor");
    return "a node may watch an actor, and link to it, if it may send it anything: [[allow]]";
  }
  return may_notify(whom) ? nullptr
                          : "too many notices from that node are pending: limits.remote_addresses";
}

void actor_session::begin_watch(const cell_ptr& watcher, const cell_ptr& watched,
                                std::uint32_t incarnation, bool pinned) {
  using added = watch_table::added;
  added how = added::again;
  const char* why = obstacle(*watched, watch_permission);
  if (!why) {
    std::lock_guard lock{mutex_};
    how = watches_.add(number_there(*watcher), watcher, watched, incarnation, pinned);
  }
  if (how == added::too_many) why = "too many actors are watched: limits.remote_addresses";
  if (why) return refuse_watch(**address_of(*watcher), *watched, incarnation, why);
  if (how != added::fresh) return;
  if (watched->tell(control::watch, {}, watcher.get())) return watched->probe(counted());
  // An end that has already happened produces no notice, so this sends one.
  auto* n = new notice_node<ended>(
      {watched->path(), watched->number(), watched->incarnation(),
       exit_reason{exit_reason::kind::noproc, make_cause("the address had ended")}, true},
      watcher->incarnation());
  if (watcher->push(n) != detail::lane::outcome::put) detail::destroy(n);
}

/// The watcher is notified as if the session had ended, because it will get no further notices.
void actor_session::refuse_watch(const remote_address& watcher, const cell& watched,
                                 std::uint32_t incarnation, const char* why) {
  const std::uint64_t known = watcher.handle.load(std::memory_order_acquire);
  if (known >> 32 != number_) return;
  draft to{message_kind::ended, this};
  put_ended(to, static_cast<std::uint32_t>(known),
            {watched.path(), watched.number(), 0,
             exit_reason{exit_reason::kind::unreachable, make_cause(why, watched.path())}, false},
            incarnation, with_.options.node);
  send_owed(watcher.on, to.bytes());
  flush_soon();
}

void actor_session::change_link(const cell_ptr& other, const cell_ptr& here, bool begins) {
  const char* const why = begins ? obstacle(*here, link_permission) : nullptr;
  if (why) {
    here->signal_end(other.get(),
                     exit_reason{exit_reason::kind::unreachable, make_cause(why, here->path())},
                     true);
    return;
  }
  // Removing a relation is refused only under a flood, because the link would remain on this side.
  if (!begins && !may_notify(*here, 2)) return;
  auto* n = new proxy_event{begins ? proxy_event::about::add_link : proxy_event::about::drop_link};
  n->from = here;
  tell(*other, n);
  if (here->tell(begins ? control::link : control::unlink, {}, other.get()))
    return here->probe(counted());
  if (begins)
    here->signal_end(
        other.get(),
        exit_reason{exit_reason::kind::noproc, make_cause("the address had ended", here->path())},
        true);
}

bool actor_session::on_signal(reader& from) {
  std::uint32_t to = 0;
  std::uint64_t number = 0;
  std::string_view path;
  exit_reason why;
  bool linked = false;
  if (!get_number(from, to) || !from.unsigned_integer(number) || !get_path(from, path) ||
      !get_reason(from, why) || !from.boolean(linked))
    return false;
  if (number == 0) return from.fail("an exit signal has no source actor");
  const cell_ptr who = exported(to);
  if (!who) return true;
  if (linked) {
    // The linked proxy forwards it: the one for the actor's path, or the one for a ref.
    for (const cell_ptr& of : with_.known_proxies(path, number)) {
      auto* n = new proxy_event{proxy_event::about::signal};
      n->from = who;
      n->reason = why;
      tell(*of, n);
    }
    return true;
  }
  if (!may(who->path(), exit_permission)) {
    with_.counts.denied.fetch_add(1, std::memory_order_relaxed);
    with_.violation("it may not send exit signals to this actor");
    return true;
  }
  const cell_ptr sender = with_.proxy_for(path, number, true);
  if (!sender || !may_notify(*who)) return true;
  sender->signal_end(who.get(), why, false);
  who->ask(counted());
  return true;
}

/// A remote actor that a local actor watches has ended. Notices bypass the mailbox capacity, so a
/// `gone` notice is accepted once per watch, and pending incarnation ends are limited.
bool actor_session::on_ended(reader& from) {
  std::uint32_t to = 0, incarnation = 0, watcher = 0;
  std::uint64_t number = 0;
  std::string_view path;
  exit_reason why;
  bool gone = false;
  if (!get_number(from, to) || !from.unsigned_integer(number) || !from.text(path) ||
      !get_number(from, incarnation) || !get_reason(from, why) || !from.boolean(gone) ||
      !get_number(from, watcher))
    return false;
  const std::vector<cell_ptr> all = with_.known_proxies(path, number);
  std::vector<cell_ptr> watched;
  const cell_ptr who = exported(to);
  if (!who) return true;
  {
    std::lock_guard lock{mutex_};
    for (const cell_ptr& of : all) {
      const auto found = watched_there_.find({who->number(), of->number()});
      if (found == watched_there_.end() || found->second != watcher) continue;
      watched.push_back(of);
      if (gone) watched_there_.erase(found);
    }
  }
  for (const cell_ptr& of : watched) {
    if (!gone && !may_notify(*who)) return true;
    auto* n = new notice_node<ended>({of->path(), of->number(), incarnation, why, gone}, watcher);
    if (who->push(n) != detail::lane::outcome::put) detail::destroy(n);
    if (!gone) who->ask(counted());
  }
  if (!gone || watched.empty()) return true;
  for (const cell_ptr& of : all) {
    auto* dropped = new proxy_event{proxy_event::about::drop_watcher};
    dropped->from = who;
    tell(*of, dropped);
    tell(*of, new proxy_event{with_.options.bulk ? proxy_event::about::going
                                                 : proxy_event::about::gone});
  }
  return true;
}

/// Whether another notice may be queued. Applies to what a peer can send at will and what bypasses
/// the mailbox capacity: end notices, exit signals, and changes of watches and links.
bool actor_session::may_notify(const cell& whom, std::uint32_t times) {
  if (notices_.load(std::memory_order_relaxed) < times * with_.options.limits.remote_addresses)
    return true;
  with_.home.dead(dead_letter_reason::overflow, nullptr, &whom);
  with_.violation(
      "its pending end notices, exit signals, watches and links exceed limits.remote_addresses");
  return false;
}

/// Queue this credit behind the notice just sent to an actor, by the same path. It counts the
/// notice until that has been handled.
request* actor_session::counted() {
  notices_.fetch_add(1, std::memory_order_relaxed);
  auto* behind = new detail::credit_node;
  intrusive_ptr_add_ref(this);
  behind->from(&handled_notices_);
  return behind;
}

void actor_session::handled_notices::answered(request* x) noexcept {
  const actor_session_ptr self{&of, false};  // the request's own
  of.notices_.fetch_sub(1, std::memory_order_relaxed);
  detail::destroy(x);
}

}  // namespace coppice::wire
