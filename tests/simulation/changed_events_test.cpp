// SPDX-License-Identifier: BSD-3-Clause
// Deploys a second build whose event differs while messages of the first one are stored. No handler
// may get a message as another event, under another key or with moved fields. Once each build has
// had its dead letters retried, every acknowledged message has been applied once.
#include "planted_fault.hpp"
#include "seeds.hpp"
#include "topology/faults.hpp"

#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <doctest/doctest.h>

#include <array>
#include <set>
#include <sstream>

namespace topology::changed_events {
namespace {

// ---- the plan -----------------------------------------------------------------------------------

struct by_order {
  static constexpr std::string_view name = "shop.refund";
  std::size_t id = 0;
  std::string order, owner;
  static constexpr auto key = &by_order::order;
  using reply = done;
};
struct by_owner {
  static constexpr std::string_view name = "shop.refund";
  std::size_t id = 0;
  std::string order, owner;
  static constexpr auto key = &by_owner::owner;
  using reply = done;
};
struct without_key {
  static constexpr std::string_view name = "shop.refund";
  std::size_t id = 0;
  std::string order, owner;
  using reply = done;
};
struct appended_field {
  static constexpr std::string_view name = "shop.refund";
  std::size_t id = 0;
  std::string order, owner, note;
  static constexpr auto key = &appended_field::order;
  using reply = done;
};
struct moved_fields {
  static constexpr std::string_view name = "shop.refund";
  std::size_t id = 0;
  std::string owner, order;
  static constexpr auto key = &moved_fields::order;
  using reply = done;
};
struct other_event {
  static constexpr std::string_view name = "shop.shipment";
  std::size_t id = 0;
  std::string order, owner;
  static constexpr auto key = &other_event::order;
  using reply = done;
};

/// Its build also has `migrated_state`.
template <bool CanDowngrade>
struct migrated {
  static constexpr std::string_view name = "shop.refund";
  std::size_t id = 0;
  std::string owner, order;
  static constexpr auto key = &migrated::order;
  using reply = done;

  static constexpr int schema_version = 2;
  using previous_version = by_order;
  static migrated upgrade(const by_order& x) { return {x.id, x.owner, x.order}; }
  template <bool Can = CanDowngrade>
    requires Can
  static by_order downgrade(const migrated& x) {
    return {x.id, x.order, x.owner};
  }
};

/// A build is named after its event.
enum class build : std::uint8_t {
  by_order,
  by_owner,
  without_key,
  appended_field,
  moved_fields,
  other_event,
  migrated,
  one_way
};
constexpr const char* build_names[] = {"by_order",       "by_owner",     "without_key",
                                       "appended_field", "moved_fields", "other_event",
                                       "migrated",       "one_way"};

enum class route : std::uint8_t { queue, subscription, deliver, deliver_to_queue, reminder };
constexpr const char* route_names[] = {"queue", "subscription", "deliver", "deliver_to_queue",
                                       "reminder"};

/// The first fault deploys the second build.
struct scenario : environment {
  std::array<build, 2> builds{};
  route via = route::queue;
  std::size_t orders = 1, owners = 1;  ///< the numbers of different keys
  std::size_t burst_size = 0;
  bool is_paused = false;  ///< the messages are stored because of that, and do not await a retry
  group_options books{.id = "books"};
  queue_options queue{.id = "refunds"};

  bool uses_inbox() const { return via == route::deliver || via == route::reminder; }
  /// The builds can read each other's messages, so none may become a dead letter.
  bool is_compatible() const {
    return has_build(build::by_order) &&
           (has_build(build::appended_field) || has_build(build::migrated));
  }
  bool has_build(build which) const { return std::ranges::count(builds, which) > 0; }
};

void choose_options(scenario& s, random_source& random) {
  const std::uint64_t rarity = random.pick({0u, 8u, 3u});
  vary(s.books, random, rarity);
  make_valid_for_keys(s.books);
  if (!s.uses_inbox()) vary(s.queue, random, rarity);
  // No message expires, and one whose key has changed becomes a dead letter soon.
  s.queue.time_to_live = ten_years;
  s.queue.capacity = s.books.inbox.capacity = queue_options{}.capacity;
  s.queue.retry = s.books.inbox.retry = {random.pick({100ms, 1'000ms}), 2s, random.pick({2u, 4u})};
}

scenario generate(std::uint64_t seed) {
  random_source random{seed};
  scenario s;
  s.seed = seed;
  s.nodes = random.one_in(5) ? 3 : 1;
  const auto any_build = [&] { return static_cast<build>(random.below(std::size(build_names))); };
  s.builds = {random.one_in(3) ? build::by_order : any_build(), any_build()};
  while (s.builds[1] == s.builds[0]) s.builds[1] = any_build();
  if (s.builds[1] >= build::migrated && random.one_in(2)) s.builds[0] = build::by_order;
  s.via = static_cast<route>(random.below(std::size(route_names)));
  s.orders = random.pick({1u, 6u, 20u});
  s.owners = random.pick({1u, 1u, 5u});
  s.burst_size = random.pick({5u, 20u});
  s.burst_duration = random.pick({10ms, 400ms});
  s.is_paused = !s.uses_inbox() && random.one_in(3);
  choose_options(s, random);
  using enum fault_kind;
  s.faults = {choose_fault(s, random, true)};
  s.faults[0].kind = random.pick({rolling_restart, rolling_restart, kill_all, overlap});
  if (random.one_in(3)) s.faults.push_back(choose_fault(s, random, false));
  choose_limits(s, random);
  return s;
}

std::string describe(const scenario& s) {
  std::ostringstream out;
  out << "seed " << s.seed << ": " << build_names[static_cast<int>(s.builds[0])] << ", then "
      << build_names[static_cast<int>(s.builds[1])] << ", through "
      << route_names[static_cast<int>(s.via)] << (s.is_paused ? " (paused)" : "") << "; "
      << s.orders << " order(s), " << s.owners << " owner(s), bursts of " << s.burst_size;
  describe_options(out, "books", s.books);
  describe_options(out, "queue", s.queue);
  describe_environment(out, s);
  return out.str();
}

// ---- the application ----------------------------------------------------------------------------

struct message_record {
  std::string order, owner;
  /// As which it was sent. In an overlap both builds may run the sending turn, and one commits it.
  std::set<std::string_view> events{};
  bool acknowledged = false;
};

struct observations {
  const scenario& planned;
  testing::simulation* run = nullptr;
  bool is_consumer_ready = false;  ///< until then it leaves most messages stored
  std::vector<message_record> messages{};
  std::vector<std::string> violations{};

  void report(std::size_t message, const std::string& what) {
    violations.push_back('#' + std::to_string(message) + ' ' + what);
    run->note(violations.back());
  }
  template <class E>
  E event_for(std::size_t message) const {
    E event;
    event.id = message;
    event.order = messages[message].order;
    event.owner = messages[message].owner;
    return event;
  }
};

struct applied_messages {
  std::vector<std::size_t> ids;
};
/// The same field with another meaning.
struct migrated_state {
  static constexpr std::size_t offset = 1'000'000;
  std::vector<std::size_t> ids;

  static constexpr int schema_version = 2;
  using previous_version = applied_messages;
  static migrated_state upgrade(applied_messages old) {
    for (std::size_t& id : old.ids) id += offset;
    return {std::move(old.ids)};
  }
  static applied_messages downgrade(migrated_state now) {
    for (std::size_t& id : now.ids) id -= offset;
    return {std::move(now.ids)};
  }
};
template <class E>
constexpr bool is_migrated = requires { E::schema_version; };

struct read_book {
  static constexpr std::string_view name = "shop.read_book";
  std::string book;
  static constexpr auto key = &read_book::book;
  using reply = applied_messages;
};
/// Makes an actor store the message as an event of its own build, with `deliver` or as a reminder.
struct store_message {
  static constexpr std::string_view name = "shop.store_message";
  std::string book;
  std::size_t id = 0;
  static constexpr auto key = &store_message::book;
  using reply = done;
};

template <class E>
constexpr bool has_key = requires { E::key; };

/// The group `books` has one for each key. An event without a key goes to the singleton `ledger`.
template <class E>
class book : public durable<std::conditional_t<is_migrated<E>, migrated_state, applied_messages>, E,
                            store_message, read_book> {
 public:
  book(observations* seen, bool is_keyed) : seen_(*seen), is_keyed_(is_keyed) {}

  result<done> on(const E& event) {
    const message_record& sent = seen_.messages.at(event.id);
    seen_.run->note('#' + std::to_string(event.id) + ": handled by '" + this->key() + "'");
    if (!sent.events.contains(E::name))
      seen_.report(event.id, "is handled as " + std::string{E::name});
    if (sent.order != event.order || sent.owner != event.owner)
      seen_.report(event.id, "is handled with moved fields");
    if constexpr (has_key<E>)
      if (is_keyed_ && seen_.planned.via != route::reminder && event.*E::key != this->key())
        seen_.report(event.id, "is handled under the key " + this->key());
    if (!seen_.is_consumer_ready && event.id % 4 != 0) return retry_later("it is not ready");
    this->change().ids.push_back(event.id + (is_migrated<E> ? migrated_state::offset : 0));
    return done{};
  }
  done on(const store_message& m) {
    seen_.messages[m.id].events.insert(E::name);
    const E event = seen_.event_for<E>(m.id);
    const milliseconds delay{seen_.run->any(3'000)};
    if (seen_.planned.via == route::reminder)
      remind_after(*this, std::to_string(m.id), delay, event);
    else deliver(*this, find_group<E>(*this, receiver()), event);
    return {};
  }
  applied_messages on(const read_book&) {
    if constexpr (is_migrated<E>) return migrated_state::downgrade(this->state());
    else return this->state();
  }

 private:
  std::string receiver() const {
    if (seen_.planned.via == route::deliver_to_queue) return seen_.planned.queue.id;
    return has_key<E> ? "books" : "ledger";
  }

  observations& seen_;
  const bool is_keyed_;
};

/// Sends the message with this id, and records the acknowledgement.
struct produce {
  std::size_t id;
};

/// The event of the topic that a build with the event `E` does not subscribe to.
template <class E>
using unsubscribed = std::conditional_t<std::is_same_v<E, other_event>, by_order, other_event>;

template <class E>
class producer : public actor<produce> {
 public:
  producer(observations* seen, ref<E> queue, ref<unsubscribed<E>> other_topic,
           ref<store_message> books)
      : seen_(*seen),
        queue_(std::move(queue)),
        other_topic_(std::move(other_topic)),
        books_(std::move(books)) {}

  void on(const produce& p) {
    if (other_topic_ && p.id % 3 == 0) {  // nobody needs this message, but none may misread it
      seen_.messages[p.id].events = {unsubscribed<E>::name};
      return send(other_topic_, seen_.event_for<unsubscribed<E>>(p.id));
    }
    const auto record = [this, id = p.id](const result<done>& reply) {
      seen_.messages[id].acknowledged = reply.has_value();
      seen_.run->note('#' + std::to_string(id) + ": " +
                      (reply ? "acknowledged" : reply.error().message()));
    };
    const route via = seen_.planned.via;
    if (via != route::queue && via != route::subscription)
      return ask(books_, store_message{seen_.messages[p.id].order, p.id}, 5s).then(record);
    seen_.messages[p.id].events = {E::name};
    ask(queue_, seen_.event_for<E>(p.id), 5s).then(record);
  }

 private:
  observations& seen_;
  ref<E> queue_;
  ref<unsubscribed<E>> other_topic_;
  ref<store_message> books_;
};

struct addresses {
  ref<produce> producer;
  ref<read_book> books, ledger;
};

/// A topic is named after its event, so `other_event` moves the subscription to another topic.
template <class E>
addresses build_tree(children& tree, observations& seen) {
  const scenario& s = seen.planned;
  const auto books = tree.keyed<book<E>>(s.books, &seen, true);
  group_options single = s.books;
  single.id = "ledger";
  const auto ledger = tree.singleton<book<E>>(single, &seen, false);
  ref<E> consumer = ledger, queue;
  if constexpr (has_key<E>) consumer = books;
  ref<unsubscribed<E>> other_topic;
  if (s.via == route::subscription) {
    if (std::ranges::count(s.builds, build::other_event) > 0)
      other_topic = tree.topic<unsubscribed<E>>(unsubscribed<E>::name);
    queue = tree.topic<E>(E::name);
    tree.subscribe(s.queue, queue, consumer);
  } else if (!s.uses_inbox()) {
    queue = tree.queue(s.queue, consumer);
  }
  return {tree.add<producer<E>>("producer", &seen, queue, other_topic, ref<store_message>{books}),
          books, ledger};
}

addresses build_tree(build which, children& tree, observations& seen) {
  switch (which) {
    case build::by_order: return build_tree<by_order>(tree, seen);
    case build::by_owner: return build_tree<by_owner>(tree, seen);
    case build::without_key: return build_tree<without_key>(tree, seen);
    case build::appended_field: return build_tree<appended_field>(tree, seen);
    case build::moved_fields: return build_tree<moved_fields>(tree, seen);
    case build::other_event: return build_tree<other_event>(tree, seen);
    case build::migrated: return build_tree<migrated<true>>(tree, seen);
    case build::one_way: return build_tree<migrated<false>>(tree, seen);
  }
  return {};
}

// ---- a run --------------------------------------------------------------------------------------

class experiment {
 public:
  experiment(const scenario& s, bool verbose)
      : plan_(s),
        seen_{s},
        nodes_{s,
               {.build =
                    [this](testing::simulated_node& n, children& tree) {
                      refs_[n.index()] = build_tree(plan_.builds[current_], tree, seen_);
                    },
                .on_end = [this](std::size_t machine) { refs_[machine] = {}; },
                .send_burst = [this](milliseconds delay) { send_burst(delay); }},
               verbose} {
    seen_.run = &nodes_.run;
  }

  std::vector<std::string> play() {
    if (!nodes_.start_all()) return {"the nodes do not connect"};
    nodes_.run.advance(2'500ms);
    if (plan_.is_paused) nodes_.ask_queue(0, plan_.queue.id, verb::pause);
    current_ = 1;
    fault_injector{nodes_}.play();
    if (plan_.has(fault_kind::overlap)) deploy(1);  // the first build may have survived it
    seen_.is_consumer_ready = true;
    std::size_t dead_letters = finish_work();
    if (plan_.is_compatible() && dead_letters > 0 && !plan_.has_abrupt_faults())
      seen_.violations.emplace_back("a message of a compatible build is a dead letter");
    // Each build gets the messages that the other could not take. After an overlap, those of one
    // key alternate, and wait for each other.
    for (int turn = 0; turn < 40 && !(dead_letters == 0 && is_all_applied()); ++turn) {
      deploy(turn % 2);
      retry_dead_letters();
      dead_letters = finish_work();
    }
    check_applied();
    return seen_.violations;
  }

 private:
  using verb = detail::queue_call::verb;

  void send_burst(milliseconds delay) {
    testing::simulation& run = nodes_.run;
    for (std::size_t i = 0; i < plan_.burst_size; ++i)
      run.after(delay + milliseconds{run.any(plan_.burst_duration.count())}, [this, &run] {
        run.run_on(nodes_.any_machine(), [&](testing::simulated_node& n) {
          // A new subscription gets only what is published after its node is ready.
          if (plan_.via == route::subscription && !n.run().unready().empty()) return;
          seen_.messages.push_back({.order = order_key(run.any(plan_.orders)),
                                    .owner = owner_key(run.any(plan_.owners))});
          n.run().send(refs_[n.index()].producer, produce{seen_.messages.size() - 1});
        });
      });
  }
  static std::string order_key(std::size_t i) { return "order" + std::to_string(i); }
  static std::string owner_key(std::size_t i) { return "owner" + std::to_string(i); }

  /// Stops all nodes, and starts them with this build.
  void deploy(std::size_t which) {
    testing::simulation& run = nodes_.run;
    for (std::size_t node = 0; node < plan_.nodes; ++node) run.shut_down(node);
    for (std::size_t node = 0; node < plan_.nodes; ++node)
      run.advance_until([&] { return !run[node].running(); }, 1min);
    run.note(std::string{"deploying "} + build_names[static_cast<int>(plan_.builds[which])]);
    current_ = which;
    nodes_.start_all();
    run.advance(2'500ms);
  }

  std::vector<std::string> queues() const {
    if (plan_.uses_inbox()) return {"books.inbox", "ledger.inbox"};
    return {plan_.queue.id};
  }

  void retry_dead_letters() {
    for (const std::string& queue : queues()) nodes_.ask_queue(0, queue, verb::retry);
  }

  /// Waits until the queues are empty, or their messages wait for another build. Returns the number
  /// of dead letters.
  std::size_t finish_work() {
    constexpr int patience = 4;
    nodes_.start_all();
    if (plan_.is_paused) nodes_.ask_queue(0, plan_.queue.id, verb::resume);
    std::size_t left = 0, dead = 0;
    for (int unchanged = 0; unchanged < patience;) {
      nodes_.run.advance(4s);
      const std::size_t before = std::exchange(left, 0);
      dead = 0;
      for (const std::string& queue : queues()) {
        const detail::queue_report r = nodes_.ask_queue(0, queue, verb::look);
        left += r.waiting + r.in_hand;
        dead += r.dead;
      }
      if (left == 0) break;
      unchanged = left == before ? unchanged + 1 : 0;
    }
    return dead;
  }

  /// For each message, the receivers that have it in their state, once for each time.
  std::vector<std::multiset<std::string>> read_receivers() {
    std::vector<std::multiset<std::string>> all(seen_.messages.size());
    const auto read = [&](const ref<read_book>& from, const std::string& key) {
      auto state = nodes_.ask(0, from, read_book{key});
      for (int retries = 5; !state && retries > 0; --retries) {
        nodes_.run.advance(1s);
        state = nodes_.ask(0, from, read_book{key});
      }
      if (!state) return seen_.violations.push_back(key + ": " + state.error().message());
      for (const std::size_t id : state->ids) all.at(id).insert(key);
    };
    for (std::size_t i = 0; i < plan_.orders; ++i) read(refs_[0].books, order_key(i));
    for (std::size_t i = 0; i < plan_.owners; ++i) read(refs_[0].books, owner_key(i));
    read(refs_[0].ledger, "ledger");
    return all;
  }

  bool is_all_applied() {
    const auto receivers = read_receivers();
    for (std::size_t id = 0; id < receivers.size(); ++id)
      if (receivers[id].empty() && seen_.messages[id].acknowledged) return false;
    return true;
  }

  /// If a fault loses a message's acknowledgement, the actor of its new key cannot know that the
  /// actor of its old key has applied it.
  void check_applied() {
    const auto receivers = read_receivers();
    for (std::size_t id = 0; id < receivers.size(); ++id) {
      const std::multiset<std::string>& by = receivers[id];
      if (by.empty() && seen_.messages[id].acknowledged)
        seen_.report(id, "was acknowledged but never applied");
      if (std::ranges::adjacent_find(by) != by.end() ||
          (by.size() > 1 && !plan_.has_abrupt_faults()))
        seen_.report(id, "was applied by " + *by.begin() + " and by " + *by.rbegin());
    }
  }

  const scenario& plan_;
  observations seen_;
  std::size_t current_ = 0;  ///< the build of the processes that start
  std::vector<addresses> refs_{2 * plan_.nodes};  ///< by machine
  service nodes_;
};

std::string failure_report(const scenario& s, const std::vector<std::string>& found) {
  constexpr std::size_t shown = 4;
  std::string text = '\n' + describe(s) + std::to_string(found.size()) + " violation(s):\n";
  for (std::size_t i = 0; i < found.size() && (i < shown || seeds::replaying()); ++i)
    text += "  " + found[i] + '\n';
  return text + "replay: ./dev replay " + std::to_string(s.seed) + " changed_events";
}

/// Whether a seed that deploys `second` over `first` loses a queued message without the rule.
bool finds_loss(planted_fault::rule off, build first, build second) {
  return some_seed_fails_without(off, [&](std::uint64_t seed) {
    scenario s = generate(seed);
    s.builds = {first, second};
    if (s.uses_inbox() || s.nodes > 1) return false;
    const auto is_loss = [](const std::string& text) { return text.ends_with("never applied"); };
    if (std::ranges::none_of(experiment{s, false}.play(), is_loss)) return false;
    const planted_fault none{nullptr};
    return experiment{s, false}.play().empty();
  });
}

}  // namespace

TEST_CASE("stored messages are neither misread nor lost by a build whose event differs" *
          seeds::suite()) {
  const seeds all{8, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const scenario s = generate(seed);
    if (seeds::replaying()) std::puts(describe(s).c_str());
    const std::vector<std::string> found = experiment{s, seeds::replaying()}.play();
    CHECK_MESSAGE(found.empty(), failure_report(s, found));
  }
}

TEST_CASE("unless a message's stored key is checked, a changed or added key loses messages" *
          doctest::skip(seeds::replaying())) {
  constexpr auto rule = &detail::fault_switches::check_stored_key;
  CHECK(finds_loss(rule, build::by_order, build::by_owner));
  CHECK(finds_loss(rule, build::without_key, build::by_owner));
}

}  // namespace topology::changed_events
