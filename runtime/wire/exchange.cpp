// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/exchange_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::wire {

namespace {

/// The proxies that nobody refers to are let go every so many rounds of `time`, and as soon as so
/// large a part of the table is new: most refs that come from elsewhere are used once.
constexpr std::uint32_t sweep_rounds = 100;
constexpr std::size_t sweep_part = 16;

/// A peer makes up paths as long as it likes.
constexpr std::size_t usual_path = 256;

void stop_all(const std::vector<cell_ptr>& proxies, const exit_reason& why) {
  for (const cell_ptr& x : proxies) x->stop(why, 0, true);
}

error no_such_place(std::string_view place, const std::string& why) {
  return error{errc::invalid, "'" + std::string{place.substr(0, 200)} + "' names no actor: " + why +
                                  "; write node:/path, e.g. beta:/shop/inventory"};
}

}  // namespace

struct exchange::implementation {
  implementation(detail::core& core_of_home, directory& dir, exchange_options given)
      : home(core_of_home), here(dir), options(std::move(given)) {}

  detail::core& home;
  directory& here;
  exchange_options options;
  std::vector<std::unique_ptr<counterpart>> peers;
  std::mutex guard;
  std::unordered_map<std::string, cell_ptr> own;  ///< of this very node, by path
  std::vector<cell_ptr> waiting_for_time;         ///< of them
  std::uint32_t rounds = 0;                       ///< of `time`
  std::size_t added = 0;                          ///< to `own` since the last sweep

  /// Takes out those of this node that nobody refers to. Under `guard`.
  std::vector<cell_ptr> take_idle() {
    std::vector<cell_ptr> idle;
    added = 0;
    std::erase_if(own, [&](auto& each) {
      // Actors that watch it or are linked to it hold it too.
      if (!each.second->held_only_by(1) || !each.second->is_idle()) return false;
      idle.push_back(std::move(each.second));
      return true;
    });
    return idle;
  }
};

directory& exchange_access::here(exchange& x) noexcept { return x.impl_->here; }
const exchange_options& exchange_access::options(exchange& x) noexcept { return x.impl_->options; }

exchange::exchange(system& home, directory& here, exchange_options options)
    : impl_(std::make_unique<implementation>(detail::core_of(home), here, std::move(options))) {
  for (const std::string& name : impl_->options.peers)
    impl_->peers.push_back(std::make_unique<counterpart>(*this, impl_->home, impl_->options, name));
  impl_->home.overdue.add(this, [this] {
    for (const auto& p : impl_->peers)
      if (const auto with = p->now().with) with->flush();
  });
}

exchange::~exchange() { impl_->home.overdue.remove(this); }

counterpart* exchange::peer(std::string_view name) noexcept {
  for (const auto& p : impl_->peers)
    if (p->name == name) return p.get();
  return nullptr;
}

result<cell_ptr> exchange::address(std::string_view place) {
  const auto colon = place.find(':');
  if (colon == std::string_view::npos) return no_such_place(place, "it has no node");
  const std::string_view node = place.substr(0, colon), path = place.substr(colon + 1);
  if (!path.starts_with('/') || path.size() < 2 || path.size() > 4'096)
    return no_such_place(place, "the path does not begin with '/'");
  if (counterpart* there = peer(node)) {
    if (cell_ptr x = there->proxy_for(path, 0, false)) return x;
    return error{errc::limit,
                 "too many addresses on node " + std::string{node} +
                     " are known (limits.remote_addresses), in total or for this path"};
  }
  if (node != impl_->options.node) {
    std::string known = impl_->options.node;
    for (const auto& p : impl_->peers) known += ", " + p->name;
    return no_such_place(place,
                         "there is no node '" + std::string{node} + "', but there are " + known);
  }
  return exchange_access::own(*this, path, 0);
}

/// `number` zero: whichever actor has the path when it is needed.
result<cell_ptr> exchange_access::own(exchange& x, std::string_view path, std::uint64_t number,
                                      const counterpart* by) {
  auto& all = *x.impl_;
  std::string key{path};
  if (number) key.append("#").append(std::to_string(number));
  std::vector<cell_ptr> idle;
  std::unique_lock lock{all.guard};
  if (const auto known = all.own.find(key);
      known != all.own.end() && known->second->state() != detail::cell_state::ended)
    return known->second;
  if (++all.added > all.options.limits.remote_addresses / sweep_part) idle = all.take_idle();
  const std::size_t most = all.options.limits.remote_addresses / (by ? 2 : 1);
  cell_ptr made;
  if (all.own.contains(key) || all.own.size() < most) {
    auto at = std::make_shared<remote_address>();
    at->peer = nullptr;
    at->space = &x;
    at->node = all.options.node;
    at->path = path;
    at->pinned = number != 0;
    at->number.store(number, std::memory_order_relaxed);
    made = all.own[key] = make_own_proxy(all.home, std::move(at));
  }
  lock.unlock();
  stop_all(idle, exit_reason::normal());
  if (made) return made;
  return error{errc::limit,
               "too many addresses on this node itself are known: limits.remote_addresses"};
}

void exchange_access::wait_for_time(exchange& x, cell_ptr own_proxy) {
  std::lock_guard lock{x.impl_->guard};
  x.impl_->waiting_for_time.push_back(std::move(own_proxy));
}

void exchange::began(counterpart& with, std::shared_ptr<outlet> to, bool reborn) {
  actor_session_ptr begun;
  std::vector<cell_ptr> waiting;  // for room in another session's buffer
  if (reborn) with.renew(proxy_event::about::reborn, nullptr, "the node has been started again");
  {
    std::lock_guard lock{with.guard};
    waiting.swap(with.waiting_for_room);
    begun = new actor_session{with, std::move(to), ++with.actor_sessions};
    with.state_ = {begun, false, {}};
  }
  with.tell_all(proxy_event::about::began, begun, {});
}

void exchange::message(counterpart& from, lane on, std::span<const std::byte> message) {
  // Only `began` and `ended` change it, and neither comes meanwhile: no lock.
  if (actor_session* with = from.state_.with.get()) with->message(on, message);
}

void exchange::ended(counterpart& with, std::string_view why, bool restarted) {
  actor_session_ptr last;
  std::vector<cell_ptr> waiting;
  {
    std::lock_guard lock{with.guard};
    waiting.swap(with.waiting_for_room);
    last = std::exchange(with.state_.with, nullptr);
  }
  if (!last) return;
  last->close(why);
  if (restarted) with.renew(proxy_event::about::restarted, last, why);
  else with.tell_all(proxy_event::about::ended, last, why);
}

void exchange::give_back(counterpart& peer, std::string_view why) {
  if (const actor_session_ptr with = peer.now().with) with->give_back(why);
  peer.tell_all(proxy_event::about::silent, nullptr, why);
}

void exchange::unreachable(counterpart& peer, std::string_view why) {
  {
    std::lock_guard lock{peer.guard};
    if (peer.state_.with) return;
    peer.state_.unreachable = true;
    peer.state_.why = why;
  }
  peer.tell_all(proxy_event::about::unreachable, nullptr, why);
}

void exchange::unconfirmed(counterpart& by, std::span<const std::byte> message) {
  if (const actor_session_ptr with = by.now().with) with->unconfirmed(message);
}

void exchange::drained(counterpart& to) { to.tell_those_who_wait_for_room(); }

void exchange::time() {
  const tick now = impl_->home.clock.now();
  for (const auto& p : impl_->peers) {
    p->time(now);
  }
  std::vector<cell_ptr> idle, impatient;
  {
    std::lock_guard lock{impl_->guard};
    impatient.swap(impl_->waiting_for_time);
    if (++impl_->rounds % sweep_rounds == 0) idle = impl_->take_idle();
  }
  for (const cell_ptr& x : impatient) tell(*x, new proxy_event{proxy_event::about::time});
  stop_all(idle, exit_reason::normal());
}

void exchange::stop() {
  for (const auto& p : impl_->peers) {
    ended(*p, "this node stops", false);
    std::vector<cell_ptr> proxies;
    {
      std::lock_guard lock{p->guard};
      proxies = p->proxies.take_all();
    }
    stop_all(proxies, exit_reason::shutdown());
  }
  std::unordered_map<std::string, cell_ptr> own;
  {
    std::lock_guard lock{impl_->guard};
    own.swap(impl_->own);
  }
  for (const auto& [path, x] : own) x->stop(exit_reason::shutdown(), 0, true);
}

exchange_counts exchange::counts() const {
  exchange_counts all;
  for (const auto& p : impl_->peers) {
    all.events_sent += p->counts.events_sent.load(std::memory_order_relaxed);
    all.events_received += p->counts.events_received.load(std::memory_order_relaxed);
    all.asks_sent += p->counts.asks_sent.load(std::memory_order_relaxed);
    all.asks_received += p->counts.asks_received.load(std::memory_order_relaxed);
    all.denied += p->counts.denied.load(std::memory_order_relaxed);
    all.malformed += p->counts.malformed.load(std::memory_order_relaxed);
    actor_session_ptr with;
    {
      std::lock_guard lock{p->guard};
      all.proxies += p->proxies.size();
      with = p->state_.with;
    }
    if (with) all.pending_asks += with->pending();
  }
  return all;
}

// ---- one peer ---------------------------------------------------------------------------------

counterpart::counterpart(exchange& of, detail::core& core_of_home, const exchange_options& given,
                         std::string its_name)
    : space(of),
      home(core_of_home),
      options(given),
      name(std::move(its_name)),
      proxies(given.limits.remote_addresses, given.limits.remote_addresses * usual_path) {}

cell_ptr counterpart::proxy_for(std::string_view path, std::uint64_t number, bool pinned,
                                const counterpart* by, bool is_kept) {
  std::unique_lock lock{guard};
  if (cell_ptr known = proxies.find(path, number, pinned)) {
    remote_address& at = **address_of(*known);
    if (!pinned || !is_kept || at.pinned) return known;
    // Programs compare such a ref with their path-bound one, so the two share a proxy, unless that
    // may already be looking for a successor.
    if (!at.gone) at.serves_pinned_ref = true;
    if (at.serves_pinned_ref) return known;
  }
  if (!proxies.has_room(path, pinned, by && by != this ? 2 : 1)) {
    crowded = true;
    return {};
  }
  auto at = std::make_shared<remote_address>();
  at->peer = this;
  at->space = &space;
  at->node = name;
  at->path = path;
  at->pinned = pinned;
  at->on = options.bulk && options.bulk(path) ? lane::bulk : lane::user;
  at->number.store(number, std::memory_order_relaxed);
  cell_ptr made = make_proxy(home, std::move(at));
  proxies.add(made);
  const bool many = ++added > options.limits.remote_addresses / sweep_part;
  lock.unlock();
  if (many) sweep();
  return made;
}

std::uint64_t counterpart::begin_asking(remote_address& at, bool wants_successor) {
  std::lock_guard lock{guard};
  at.asked = true;
  if (wants_successor && !at.serves_pinned_ref) return 0;
  return at.number.load(std::memory_order_relaxed);
}

std::vector<cell_ptr> counterpart::known_proxies(std::string_view path,
                                                 std::uint64_t number) const {
  std::lock_guard lock{guard};
  return proxies.standing_for(path, number);
}

void counterpart::doubt(std::string_view place) const {
  if (!place.starts_with(name + ':')) return;
  std::unique_lock lock{guard};
  const std::vector<cell_ptr> bound = proxies.bound_to(place.substr(name.size() + 1));
  lock.unlock();
  tell_each(bound, proxy_event::about::doubted, nullptr, {});
}

bool counterpart::anything_waits() const {
  std::lock_guard lock{guard};
  return proxies.any_of([](const cell& x) { return !x.is_idle(); });
}

cell_ptr counterpart::other_that_waits(const cell& proxy) const {
  const remote_address& at = **address_of(proxy);
  std::lock_guard lock{guard};
  for (const std::uint64_t number : {at.number.load(), std::uint64_t{0}})  // or nobody knows yet
    for (cell_ptr& other : proxies.standing_for(at.path, number))
      if (other.get() != &proxy && !other->is_idle()) return std::move(other);
  return {};
}

void counterpart::tell_each(const std::vector<cell_ptr>& whom, proxy_event::about what,
                            const actor_session_ptr& with, std::string_view text) {
  for (const cell_ptr& x : whom) {
    auto* n = new proxy_event{what};
    n->with = with;
    n->text = text;
    tell(*x, n);
  }
}

void counterpart::tell_all(proxy_event::about what, const actor_session_ptr& with,
                           std::string_view text) {
  std::vector<cell_ptr> all;
  {
    std::lock_guard lock{guard};
    all = proxies.all();
  }
  tell_each(all, what, with, text);
}

/// The node has a new incarnation. What the proxies represent is forgotten here and not by them: in
/// the next session they may be told anew before they have heard of it.
void counterpart::renew(proxy_event::about what, const actor_session_ptr& with,
                        std::string_view text) {
  std::vector<cell_ptr> ended, all;
  {
    std::lock_guard lock{guard};
    ended = proxies.take_pinned();
    all = proxies.all();
    for (const cell_ptr& x : all) {
      remote_address& at = **address_of(*x);
      at.number.store(0, std::memory_order_relaxed);
      at.gone = false;
      at.serves_pinned_ref = false;
    }
  }
  tell_each(ended, what, with, text);
  tell_each(all, what, with, text);
}

void counterpart::wait_for_room(cell_ptr who) {
  std::lock_guard lock{guard};
  waiting_for_room.push_back(std::move(who));
}

void counterpart::wait_for_time(cell_ptr who) {
  std::lock_guard lock{guard};
  waiting_for_time.push_back(std::move(who));
}

void counterpart::tell_those_who_wait_for_room() {
  std::vector<cell_ptr> all;
  {
    std::lock_guard lock{guard};
    all.swap(waiting_for_room);
  }
  for (const cell_ptr& x : all) tell(*x, new proxy_event{proxy_event::about::room});
}

void counterpart::time(tick now) {
  actor_session_ptr with;
  std::vector<cell_ptr> impatient;
  bool sweeps = false;
  {
    std::lock_guard lock{guard};
    with = state_.with;
    impatient.swap(waiting_for_time);
    sweeps = std::exchange(crowded, false) || ++rounds % sweep_rounds == 0;
  }
  if (with) with->time(now);
  for (const cell_ptr& x : impatient) tell(*x, new proxy_event{proxy_event::about::time});
  if (sweeps) sweep();
}

void counterpart::sweep() {
  std::vector<cell_ptr> idle;
  {
    std::lock_guard lock{guard};
    added = 0;
    idle = proxies.all();
    std::erase_if(idle, [](const cell_ptr& x) { return !x->held_only_by(2); });
  }
  while (!idle.empty()) {
    cell& x = *idle.back();  // the table holds it, unless another sweep was faster
    cell_ptr keep = std::move(idle.back());
    idle.pop_back();
    tell(x, new proxy_event{proxy_event::about::sweep});
  }
}

bool counterpart::let_go(cell& of) {
  std::lock_guard lock{guard};
  // Only the table's own.
  return of.held_only_by(1) && proxies.take(of);
}

void counterpart::forget(const cell& of) {
  cell_ptr last_ref;
  std::lock_guard lock{guard};
  last_ref = proxies.take(of);
}

counterpart::state counterpart::now() const {
  std::lock_guard lock{guard};
  return state_;
}

void counterpart::violation(std::string_view what) {
  if (options.offended) options.offended(name, what);
}

void counterpart::remark(std::string_view what) {
  if (options.lost) options.lost(name, what);
}

}  // namespace coppice::wire
