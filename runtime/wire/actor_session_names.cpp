// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/wire/exchange_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <utility>

/// How each side names the other's actors: refs in events, handles, and lookups by path.
namespace coppice::wire {

using detail::reader;
using detail::writer;

namespace {

/// How a ref is encoded, from its writer's point of view.
enum class ref_kind : std::uint8_t {
  ours = 0,    ///< an actor of the writer's node
  yours = 1,   ///< an actor of the reader's node, by the handle that the reader issued
  theirs = 2,  ///< an actor of a third node, or one that has no handle yet
};

constexpr std::size_t longest_table = 1'024;
/// Concurrent lookups per peer: all peers together stay far below the limit on pending asks of the
/// directory's actor.
constexpr std::size_t most_look_ups = 32;
/// How many handles each call of `time` checks for ended addresses.
constexpr std::size_t handles_per_round = 1'024;
/// How long an actor's end notice may wait for the messages that it sent earlier.
constexpr tick longest_wait_ms = 1'000;

/// `code` must exist in the first release, which reads any other code as `stopped` and would
/// consider a retry safe.
void put_unresolved(writer& to, std::uint32_t correlation, errc code, std::string_view why) {
  to.unsigned_integer(correlation);
  to.unsigned_integer(static_cast<std::uint64_t>(code));
  to.text(why);
}

constexpr std::size_t table_entry_fields = 6;

void put_table_entry(detail::writer& to, const event_type& event, bool is_allowed) {
  const detail::schema* const own = event.wire ? &event.wire->fields().readable() : nullptr;
  const detail::schema* const reply =
      event.wire && event.wire->reply_fields ? &event.wire->reply_fields() : nullptr;
  to.array(table_entry_fields);
  to.text(event.wire_name);
  to.text(own ? std::string_view{own->shape} : "");
  to.text(reply ? std::string_view{reply->shape} : "");
  to.boolean(is_allowed);
  to.text(own ? std::string_view{own->names} : "");
  to.text(reply ? std::string_view{reply->names} : "");
}

}  // namespace

std::uint32_t actor_session::export_handle(cell* x, const std::vector<bool>* allowed) {
  std::lock_guard lock{mutex_};
  if (closed()) return 0;
  return handles_.tell_of(x, allowed);
}

cell_ptr actor_session::exported(std::uint32_t handle) const {
  std::lock_guard lock{mutex_};
  const handle_table::entry* e = handles_.find(handle);
  return e ? e->who : cell_ptr{};
}

void actor_session::write(writer& to, cell* x) { put_ref(to, *x, 0); }

thread_local constinit std::uint64_t actor_session::unresolved_refs = 0;

cell_ptr actor_session::read(reader& from) {
  cell_ptr found = get_ref(from, ref_use::program);
  if (!found) ++unresolved_refs;
  return found;
}

cell_ptr actor_session::get_ref(reader& from, ref_use use) {
  std::size_t appended = 0;
  cell_ptr found = get_ref(from, appended, use);
  return from.ok() && skip_rest(from, appended) ? found : cell_ptr{};
}

void actor_session::put_ref(writer& to, cell& x, std::size_t appended) {
  const auto kind = [&to, appended](ref_kind k, std::size_t fields) {
    to.array(1 + fields + appended);
    to.unsigned_integer(static_cast<std::uint64_t>(k));
  };
  if (const auto* remote = address_of(x)) {
    const remote_address& at = **remote;
    if (at.peer == &with_) {
      const std::uint64_t known = at.handle.load(std::memory_order_acquire);
      if (known >> 32 == number_ && static_cast<std::uint32_t>(known)) {
        kind(ref_kind::yours, 1);
        to.unsigned_integer(known & 0xffff'ffff);
        return;
      }
    }
    kind(ref_kind::theirs, 4);
    to.text(at.node);
    to.text(at.path);
    to.unsigned_integer(at.number.load(std::memory_order_relaxed));
    to.boolean(at.pinned);
    return;
  }
  kind(ref_kind::ours, 4);
  to.unsigned_integer(export_handle(&x));
  to.unsigned_integer(x.number());
  to.text(x.path());
  to.boolean(x.ends_with_incarnation() || detail::nearest_owner(x));
}

cell_ptr actor_session::get_ref(reader& from, std::size_t& appended, ref_use use) {
  std::size_t fields = 0;
  std::uint8_t kind = 0;
  if (!from.array(fields)) return {};
  if (fields < 1) return from.fail("an empty ref"), cell_ptr{};
  if (!get_number(from, kind)) return {};
  --fields;
  std::uint32_t handle = 0;
  std::uint64_t number = 0;
  std::string_view node, path;
  bool pinned = false;
  switch (static_cast<ref_kind>(kind)) {
    case ref_kind::ours:
      if (fields < 4) return from.fail("a ref has too few fields"), cell_ptr{};
      if (!get_number(from, handle) || !from.unsigned_integer(number) || !get_path(from, path) ||
          !from.boolean(pinned))
        return {};
      appended = fields - 4;
      return found_for({}, path, number, pinned, handle, use);
    case ref_kind::yours:
      if (fields < 1) return from.fail("a ref has too few fields"), cell_ptr{};
      if (!get_number(from, handle)) return {};
      appended = fields - 1;
      return exported(handle);
    case ref_kind::theirs:
      if (fields < 4) return from.fail("a ref has too few fields"), cell_ptr{};
      if (!from.text(node) || !get_path(from, path) || !from.unsigned_integer(number) ||
          !from.boolean(pinned))
        return {};
      appended = fields - 4;
      return found_for(node, path, number, pinned, 0, use);
  }
  from.fail("a ref of an unknown kind");
  return {};
}

/// Resolves a ref from the peer. `node` empty: the ref names one of the peer's own actors. If it
/// cannot be resolved, reports that and returns an empty ref.
cell_ptr actor_session::found_for(std::string_view node, std::string_view path,
                                  std::uint64_t number, bool pinned, std::uint32_t handle,
                                  ref_use use) {
  cell_ptr found;
  if (pinned && number == 0) {
    with_.violation("a pinned ref does not identify its actor");
    return {};
  }
  if (counterpart* const at = node.empty() ? &with_ : with_.space.peer(node)) {
    found = at->proxy_for(path, number, pinned, &with_, use == ref_use::program);
    if (found && handle) (*address_of(*found))->told(number_, handle);
  } else if (node != with_.options.node) {
    with_.violation("a ref names a node that is not in this node's cluster file");
    return {};
  } else if (auto here = exchange_access::own(with_.space, path, number, &with_)) {
    found = std::move(*here);
  }
  if (!found)
    with_.violation(
        "a ref cannot be resolved: too many addresses are known, in total or for one path "
        "(limits.remote_addresses; half of it for refs to third nodes)");
  return found;
}

// ---- lookups by path --------------------------------------------------------------------------

std::uint32_t actor_session::await_resolved(cell_ptr who) {
  std::lock_guard lock{mutex_};
  if (closed() || resolving_.size() >= with_.options.limits.remote_addresses) return 0;
  do ++last_correlation_;
  while (last_correlation_ == 0 || resolving_.contains(last_correlation_));
  resolving_.emplace(last_correlation_, sought{std::move(who)});
  return last_correlation_;
}

void actor_session::withdraw_resolve(std::uint32_t correlation) noexcept {
  std::lock_guard lock{mutex_};
  resolving_.erase(correlation);
}

bool actor_session::on_resolve(lane on, reader& from) {
  std::uint32_t correlation = 0, handle = 0;
  std::uint64_t number = 0;
  std::string_view path;
  if (!get_number(from, correlation) || !get_number(from, handle) ||
      !from.unsigned_integer(number) || !get_path(from, path))
    return false;
  if (const cell_ptr known = exported(handle);
      known && (number == 0 || known->number() == number)) {
    announce(on, correlation, known);
    return true;
  }
  {
    std::lock_guard lock{mutex_};
    if (wanted_.size() < with_.options.limits.remote_addresses) {
      wanted_.push_back({on, correlation, number, std::string{path}});
      correlation = 0;
    }
  }
  if (correlation)
    say_unresolved(on, correlation, errc::limit,
                   "too many actor lookups are pending: limits.remote_addresses");
  else look_up();
  return true;
}

/// Limits concurrent lookups: all pass through the same supervisors, and one peer must not fill
/// their mailboxes. A reply may arrive immediately and call this function recursively.
void actor_session::look_up() {
  std::unique_lock lock{mutex_};
  if (std::exchange(looking_, true)) return;
  while (!wanted_.empty() && looked_for_ < most_look_ups) {
    ++looked_for_;
    const wanted next = std::move(wanted_.front());
    wanted_.pop_front();
    lock.unlock();
    exchange_access::here(with_.space)
        .find(next.path, [self = actor_session_ptr{this}, next](const cell_ptr& x, bool sure) {
          self->looked_up(next, x, sure);
        });
    lock.lock();
  }
  looking_ = false;
}

void actor_session::looked_up(const wanted& x, const cell_ptr& found, bool sure) {
  if (found && (x.number == 0 || found->number() == x.number)) announce(x.on, x.correlation, found);
  // Another actor has the path now: the requested address has ended.
  else if (x.number != 0 && (found || sure)) say_ended(x.correlation);
  else
    say_unresolved(x.on, x.correlation, errc::stopped,
                   "there is no such actor at the moment: " + x.path);
  {
    std::lock_guard lock{mutex_};
    --looked_for_;
  }
  look_up();
}

/// Messages that it sent before it ended may still wait here for a session or for space. They go
/// first.
void actor_session::say_ended(std::uint32_t correlation) {
  const tick now = with_.home.clock.now();
  {
    std::lock_guard lock{mutex_};
    // The check is costly, so it runs at most once per millisecond; `time` notifies the rest.
    const bool looks = std::exchange(looked_at_, now) != now;
    if (late_ends_.size() < with_.options.limits.remote_addresses &&
        (!looks || with_.anything_waits())) {
      late_ends_.push_back({correlation, now + longest_wait_ms});
      return;
    }
  }
  say_gone(correlation);
}

/// A one-way message gets no refusal, so the peer would otherwise keep sending to an address that
/// has ended, and never find its path's next actor.
void actor_session::report_ended_addresses() {
  std::vector<std::pair<std::uint32_t, cell_ptr>> ended;
  {
    std::lock_guard lock{mutex_};
    ended = handles_.unreported_ends(handles_per_round);
  }
  for (const auto& [handle, who] : ended) {
    draft to{message_kind::failure, this};
    to.unsigned_integer(0);
    to.unsigned_integer(static_cast<std::uint64_t>(errc::gone));
    put_causes(to, make_cause("the address has ended", who->path()), with_.options.node);
    to.boolean(true);
    if (send(lane::user, to.bytes()) == outlet::outcome::full) break;
    std::lock_guard lock{mutex_};
    handles_.mark_reported(handle, *who);
  }
  if (!ended.empty()) flush_soon();
}

/// This notifies its remote watchers, and its earlier messages to them may be in either lane.
void actor_session::say_gone(std::uint32_t correlation) {
  draft to{message_kind::unresolved, this};
  put_unresolved(to, correlation, errc::gone, "the address has ended");
  send_owed_by_both(to.bytes());
  flush_soon();
}

void actor_session::say_unresolved(lane on, std::uint32_t correlation, errc code,
                                   std::string_view why) {
  draft to{message_kind::unresolved, this};
  put_unresolved(to, correlation, code, why);
  send_owed(on, to.bytes());
  flush_soon();
}

/// Sends the peer what it needs to address an actor: its handle and its table of events. The peer's
/// permissions are stored atomically with the handle, which the peer can release at any time.
void actor_session::announce(lane on, std::uint32_t correlation, const cell_ptr& who) {
  const std::string path = who->path();
  const auto table = who->type().events;
  std::vector<bool> allowed;
  for (const event_type* event : table)
    allowed.push_back(event->wire && may(path, event->wire_name));
  const std::uint32_t handle = export_handle(who.get(), &allowed);
  if (!handle) {
    say_unresolved(on, correlation, errc::limit,
                   "too many addresses are known to this node: limits.remote_addresses");
    return;
  }
  draft to{message_kind::resolved, this};
  to.unsigned_integer(correlation);
  to.unsigned_integer(handle);
  to.unsigned_integer(who->number());
  to.array(table.size());
  for (std::size_t i = 0; i < table.size(); ++i) put_table_entry(to, *table[i], allowed[i]);
  if (send_owed(on, to.bytes()) == outlet::outcome::too_large)
    say_unresolved(on, correlation, errc::limit,
                   "its table of events takes more bytes than limits.message_bytes");
  flush_soon();
}

bool actor_session::on_resolved(reader& from) {
  std::uint32_t correlation = 0, handle = 0;
  std::uint64_t number = 0;
  std::size_t events = 0;
  if (!get_number(from, correlation) || !get_number(from, handle) ||
      !from.unsigned_integer(number) || !from.array(events))
    return false;
  if (events > longest_table) return from.fail("a table of events is too long");
  auto* n = new proxy_event{proxy_event::about::resolved};
  n->with = this;
  n->number = number;
  bool good = true;
  for (std::size_t i = 0; good && i < events; ++i) {
    std::size_t fields = 0;
    std::string_view name, shape, reply, names, reply_names;
    bool allowed = false;
    good = from.array(fields) &&
           (fields == table_entry_fields || from.fail("an event has the wrong number of fields")) &&
           from.text(name) && from.text(shape) && from.text(reply) && from.boolean(allowed) &&
           from.text(names) && from.text(reply_names);
    if (good)
      n->table.push_back({std::string{name}, std::string{shape}, std::string{reply}, allowed,
                          std::string{names}, std::string{reply_names}});
  }
  cell_ptr who;
  {
    std::lock_guard lock{mutex_};
    if (const auto asked = resolving_.extract(correlation); !asked.empty())
      who = std::move(asked.mapped().who);
  }
  if (!good || !who) {
    detail::destroy(n);
    return good;
  }
  remote_address& at = **address_of(*who);
  // An actor that was looked up by its number has no other, but its successor has.
  std::uint64_t replaced = at.gone && !at.pinned ? at.number.load() : 0;
  at.number.compare_exchange_strong(replaced, number, std::memory_order_relaxed);
  at.told(number_, handle);
  tell(*who, n);
  return true;
}

bool actor_session::on_unresolved(reader& from) {
  std::uint32_t correlation = 0;
  std::uint8_t code = 0;
  std::string_view text;
  if (!get_number(from, correlation) || !get_number(from, code) || !from.text(text)) return false;
  cell_ptr who;
  {
    std::lock_guard lock{mutex_};
    const auto asked = resolving_.find(correlation);
    if (asked == resolving_.end()) return true;
    // The notice that it is gone arrives on both lanes, after the messages that it sent.
    if (static_cast<errc>(code) == errc::gone && !std::exchange(asked->second.told_gone, true))
      return true;
    who = std::move(asked->second.who);
    resolving_.erase(asked);
  }
  auto* n = new proxy_event{proxy_event::about::unresolved};
  n->with = this;
  n->code = known_code(code);
  n->text = text;
  tell(*who, n);
  return true;
}

/// The peer releases a handle as many times as it received it, once on each lane.
bool actor_session::on_release(lane on, reader& from) {
  std::uint32_t handle = 0;
  std::uint64_t uses = 0;
  if (!get_number(from, handle) || !from.unsigned_integer(uses)) return false;
  if (handle == recent_.handle) recent_ = {};
  cell_ptr last;  // this may destroy it, which must not happen under the lock
  std::lock_guard lock{mutex_};
  last = handles_.give_back(handle, on, uses);
  return true;
}

}  // namespace coppice::wire
