// SPDX-License-Identifier: BSD-3-Clause
// Mistakes that our templates explain, one for each value of CASE. A line `// expect: ...` holds
// the sentence that must be the compiler's first error; run.sh compiles each case with
// -fsyntax-only, behind headers.hpp. CASE 0 is the positive control: all that the mistakes are
// mistakes of, right.

#ifndef CASE  // clang-tidy reads the positive control
#include "headers.hpp"
#endif

using namespace coppice;
using namespace std::chrono_literals;

#if !CASE
struct hire {
  std::string who;
  using reply = ref<struct moved_in>;
};
struct moved_in {};
struct guest : actor<moved_in> {
  explicit guest(hire) {}
  void on(const moved_in&) {}
};
dynamic_ref<hire> right(children& c) { return c.dynamic<guest, hire>("guests"); }
#endif

struct reserved {
  int left;
};
struct reserve {
  std::string sku;
  using reply = reserved;
};
struct opened {
  std::string by;
};
struct closed {};

class shop : public actor<reserve, opened, ended, exit_signal> {
 public:
  explicit shop(std::string name) : name_(std::move(name)) {}
  reserved on(const reserve&) { return {1}; }
  task<> on(const opened& o) {
    auto asked = ask(self(), reserve{o.by}, 1s);
    auto answer = co_await asked;
    if (!answer) send(self(), opened{name_});
    send_after(1s, opened{});
    watch(self());
    trap_exits();
  }
  void on(const ended&) {}
  void on(const exit_signal&) {}

 private:
  std::string name_;
};

struct parted {
  std::vector<std::optional<opened>> who;
  ref<opened> to;
};
template <class E>
inline constexpr bool may_leave = detail::checked_to_travel<E>();
static_assert(may_leave<parted>);

inline void right(coppice::system& s) {
  const ref<reserve, opened> both = s.spawn<shop>({.id = "shop"}, std::string{"corner shop"});
  const ref<opened> narrow = both;
  outside{s}.send(narrow, opened{"me"});
  (void)outside{s}.ask(both, reserve{"nails"}, 1s);
}

#if !CASE || CASE >= 77
struct charge {
  static constexpr std::string_view name = "shop.charge";
  std::string card;
  static constexpr auto key = &charge::card;
  using reply = done;
};
struct refund {
  static constexpr std::string_view name = "shop.refund";
  using reply = done;
};
#endif

#if !CASE
// A program's own functions are chosen, even if all their arguments need conversions.
int deliver(const ref<charge>&, const std::any&);
template <class E>
int remind_after(const std::string&, std::chrono::milliseconds, const E&);
int cancel_reminder(const std::string&);
int call_own_functions(const ref<charge, refund>& to) {
  return deliver(to, charge{}) + remind_after("due", 1s, charge{}) + cancel_reminder("due");
}
#endif

#if CASE == 1
// expect: an event is a plain aggregate: no constructors, no private members
struct wrong {
  explicit wrong(int x) : value(x) {}
  int value;
};
void mistake(outside o, ref<wrong> to) { o.send(to, wrong{1}); }

#elif CASE == 2
// expect: an event has no virtual functions
struct wrong {
  virtual void f() {}
};
void mistake(outside o, ref<wrong> to) { o.send(to, wrong{}); }

#elif CASE == 3
// expect: an event has no base class
struct wrong : opened {
  int more;
};
void mistake(outside o, ref<wrong> to) { o.send(to, wrong{{"me"}, 1}); }

#elif CASE == 4
// expect: an event holds no pointers
struct wrong {
  std::string name;
  const char* text;
};
void mistake(outside o, ref<wrong> to) { o.send(to, wrong{"", ""}); }

#elif CASE == 5
// expect: an event has no C array
struct wrong {
  std::string name;
  char text[8];
};
void mistake(outside o, ref<wrong> to) { o.send(to, wrong{}); }

#elif CASE == 6
// expect: a reply is a struct of its own
struct wrong {
  using reply = int;
};
void mistake(outside o, ref<wrong> to) { (void)o.ask(to, wrong{}, 1s); }

#elif CASE == 7
// expect: an event is a struct of its own, not a built-in type
void mistake(outside o, ref<int> to) { o.send(to, 1); }

#elif CASE == 8
// expect: does not accept this event
void mistake(outside o, ref<opened> to) { o.send(to, closed{}); }

#elif CASE == 9
// expect: does not accept this event
struct mistake : actor<opened> {
  explicit mistake(ref<opened> to) : to_(to) {}
  void on(const opened&) { send(to_, closed{}); }
  ref<opened> to_;
};

#elif CASE == 10
// expect: this ref accepts an event that the other one does not
void mistake(ref<opened> narrow) { ref<opened, reserve> wide = narrow; }

#elif CASE == 11
// expect: only a request can be asked
void mistake(outside o, ref<opened> to) { (void)o.ask(to, opened{}, 1s); }

#elif CASE == 12
// expect: only a request can be asked
struct mistake : actor<opened> {
  void on(const opened&) { auto asked = ask(self(), opened{}, 1s); }
};

#elif CASE == 13
// expect: lists an event for which it has no public `on(const E&)`
struct wrong : actor<opened, closed> {
  void on(const opened&) {}
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 14
// expect: lists an event for which it has no public `on(const E&)`
class wrong : public actor<opened> {
  void on(const opened&) {}
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 15
// expect: a request's handler returns its reply R, result<R>, task<R> or task<result<R>>
struct wrong : actor<reserve> {
  int on(const reserve&) { return 1; }
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 16
// expect: a one-way event's handler returns nothing or task<>
struct wrong : actor<opened> {
  int on(const opened&) { return 1; }
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 17
// expect: a handler with a reply slot returns nothing
struct wrong : actor<reserve> {
  reserved on(const reserve&, reply_slot<reserved>) { return {1}; }
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 18
// expect: `may_be_old` has no effect; rename it to `allow_stale_read`
struct visits {
  int count = 0;
};
struct peek {
  static constexpr std::string_view name = "peek";
  std::string page;
  static constexpr auto key = &peek::page;
  static constexpr bool may_be_old = true;
  using reply = visits;
};
struct page_counter : durable<visits, peek> {
  visits on(const peek&) { return state(); }
};
void mistake(children& c) { c.keyed<page_counter>("pages"); }

#elif CASE == 19
// expect: a task can wait for asks, tasks, pauses and room only
struct foreign {
  bool await_ready() { return true; }
  void await_suspend(std::coroutine_handle<>) {}
  void await_resume() {}
};
struct mistake : actor<opened> {
  task<> on(const opened&) {
    foreign other;
    co_await other;
  }
};

#elif CASE == 20
// expect: an actor that watches must list coppice::ended among its events
struct mistake : actor<opened> {
  void on(const opened&) { watch(self()); }
};

#elif CASE == 21
// expect: an actor that traps exits must list coppice::exit_signal among its events
struct mistake : actor<opened> {
  void on(const opened&) { trap_exits(); }
};

#elif CASE == 22
// expect: an actor's timer must deliver one of its own events
struct mistake : actor<opened> {
  void on(const opened&) { send_after(1s, closed{}); }
};

#elif CASE == 23
// expect: an actor's timer must deliver one of its own events
struct mistake : actor<opened> {
  void on(const opened&) { send_every("beat", 1s, closed{}); }
};

#elif CASE == 24
// expect: the actor cannot be constructed from these arguments
void mistake(coppice::system& s) { (void)s.spawn<shop>({.id = "shop"}, 1, 2); }

#elif CASE == 25
// expect: constructor arguments are copied into each incarnation
struct wrong : actor<opened> {
  explicit wrong(const std::unique_ptr<int>&) {}
  void on(const opened&) {}
};
void mistake(coppice::system& s) {
  (void)s.spawn<wrong>({.id = "wrong"}, std::make_unique<int>(1));
}

#elif CASE == 26
// expect: a continuation takes a result of the reply and returns nothing
struct mistake : actor<opened> {
  explicit mistake(ref<reserve> to) : to_(to) {}
  void on(const opened&) {
    ask(to_, reserve{}, 1s).then([](int) {});
  }
  ref<reserve> to_;
};

#elif CASE == 27
// expect: an actor class derives from coppice::actor<Events...>
struct wrong {
  using address = ref<opened>;
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 28
// expect: a periodic timer's event is copied each period
struct parcel {
  std::unique_ptr<int> content;
};
struct mistake : actor<parcel> {
  void on(const parcel&) { send_every(1s, parcel{}); }
};

#elif CASE == 29
// expect: an event must be movable
struct part {
  part() = default;
  part(const part&) = delete;
};
struct wrong {
  part first;
};
void mistake(outside o, ref<wrong> to) { o.send(to, wrong{}); }

#elif CASE == 30
// expect: `started` returns nothing or task<>
struct wrong : actor<opened> {
  void on(const opened&) {}
  int started() { return 1; }
};
void mistake(coppice::system& s) { (void)s.spawn<wrong>({.id = "wrong"}); }

#elif CASE == 31
// expect: the event that starts a dynamic child names as its reply a ref to it
struct hire {
  std::string who;
};
struct wrong : actor<opened> {
  explicit wrong(hire) {}
  void on(const opened&) {}
};
void mistake(children& c) { (void)c.dynamic<wrong, hire>("staff"); }

#elif CASE == 32
// expect: the reply of the event that starts a dynamic child is a ref that the child's own converts
struct hire {
  std::string who;
  using reply = reserved;
};
struct wrong : actor<opened> {
  explicit wrong(hire) {}
  void on(const opened&) {}
};
void mistake(children& c) { (void)c.dynamic<wrong, hire>("staff"); }

#elif CASE == 33
// expect: the actor cannot be constructed from these arguments
struct hire {
  std::string who;
  using reply = ref<opened>;
};
struct wrong : actor<opened> {
  explicit wrong(int, hire) {}
  void on(const opened&) {}
};
void mistake(children& c) { (void)c.dynamic<wrong, hire>("staff"); }

#elif CASE == 34
// expect: a pointer cannot leave the process
struct wrong {
  std::string name;
  std::vector<const char*> texts;
};
static_assert(may_leave<wrong>);

#elif CASE == 35
// expect: a smart pointer cannot leave the process
struct wrong {
  std::shared_ptr<int> counter;
};
static_assert(may_leave<wrong>);

#elif CASE == 36
// expect: a smart pointer cannot leave the process
struct inner {
  std::unique_ptr<opened> what;
};
struct wrong {
  int id;
  inner in;
};
static_assert(may_leave<wrong>);

#elif CASE == 37
// expect: a function cannot leave the process
struct wrong {
  std::function<void(int)> then;
};
static_assert(may_leave<wrong>);

#elif CASE == 38
// expect: a function cannot leave the process
struct less {
  explicit less(int) {}
  bool operator()(int, int) const { return true; }
};
struct wrong {
  std::optional<less> order;
};
static_assert(may_leave<wrong>);

#elif CASE == 39
// expect: a std::any cannot leave the process
struct wrong {
  int id;
  std::any what;
};
static_assert(may_leave<wrong>);

#elif CASE == 40
// expect: a view cannot leave the process
struct wrong {
  std::string_view name;
};
static_assert(may_leave<wrong>);

#elif CASE == 41
// expect: a view cannot leave the process
struct wrong {
  int id;
  std::span<const int> counts;
};
static_assert(may_leave<wrong>);

#elif CASE == 42
// expect: a long double cannot leave the process
struct wrong {
  long double weight;
};
static_assert(may_leave<wrong>);

#elif CASE == 43
// expect: an enum that leaves the process is an `enum class`
enum color { red, green };
struct wrong {
  color paint;
};
static_assert(may_leave<wrong>);

#elif CASE == 44
// expect: only a time of std::chrono::system_clock means anything
struct wrong {
  std::chrono::steady_clock::time_point when;
};
static_assert(may_leave<wrong>);

#elif CASE == 45
// expect: what leaves the process must be default-constructible
struct article {
  int& count;
};
struct wrong {
  std::vector<article> all;
};
static_assert(may_leave<wrong>);

#elif CASE == 46
// expect: what leaves the process has no base class
struct invoice : opened {
  int total;
};
struct wrong {
  std::vector<invoice> all;
};
static_assert(may_leave<wrong>);

#elif CASE == 47
// expect: what leaves the process has no C array
struct label {
  int id;
  char text[8];
};
struct wrong {
  std::vector<label> all;
};
static_assert(may_leave<wrong>);

#elif CASE == 48
// expect: this type cannot leave the process
struct wrong {
  std::thread::id who;
};
static_assert(may_leave<wrong>);

#elif CASE == 49
// expect: what leaves the process is neither const nor a reference
struct wrong {
  const int id = 1;
  std::string name;
};
static_assert(may_leave<wrong>);

#elif CASE == 50
// expect: a log field is a text, a number, a bool, a duration or a coppice::error
struct wrong : actor<closed> {
  void on(const closed& c) { log(*this, "closed", {{"by", &c}}); }
};

#elif CASE == 51
// expect: none of this keyed actor's events has a key
struct wrong : actor<closed> {
  void on(const closed&) {}
};
void build(children& all) { all.keyed<wrong>("shops"); }

#elif CASE == 52
// expect: the key of an event must be a std::string or an integer
struct move_in {
  double street;
  static constexpr auto key = &move_in::street;
};
struct wrong : actor<move_in> {
  void on(const move_in&) {}
};
void build(children& all) { all.keyed<wrong>("houses"); }

#elif CASE == 53
// expect only: the event needs a `static constexpr auto key
struct count_all {
  using reply = done;
};
struct visit_page {
  std::string page;
  static constexpr auto key = &visit_page::page;
};
struct page : actor<visit_page, count_all> {
  void on(const visit_page&) {}
  done on(const count_all&) { return {}; }
};
void ask_group(children& all, outside& from) {
  static_cast<void>(from.ask(all.keyed<page>("pages"), count_all{}, std::chrono::seconds{1}));
}

#elif CASE == 54
// expect only: give the event `using reply = coppice::done;`
struct shipped {
  static constexpr std::string_view name = "shop.shipped";
};
ref<shipped> build(children& all, const ref<shipped>& mailer) { return all.queue("mails", mailer); }

#elif CASE == 55
// expect only: a multimap or multiset cannot be stored
struct index_state {
  std::multimap<int, int> entries;
};
struct add_entry {
  std::string index;
  static constexpr auto key = &add_entry::index;
};
struct wrong : durable<index_state, add_entry> {
  void on(const add_entry&) { change().entries.emplace(1, 2); }
};
void build(children& all) { all.keyed<wrong>("indexes"); }

#elif CASE == 56
// expect only: name it, as in `queue<event>(id, consumer)`
struct shipped {
  static constexpr std::string_view name = "shop.shipped";
  using reply = done;
};
ref<shipped> build(children& all, const ref<shipped, closed>& mailer) {
  return all.queue("mails", mailer);
}

#elif CASE == 57
// expect only: none of this keyed actor's events has a key
struct count_state {
  int count = 0;
};
struct count_up {
  using reply = count_state;
};
struct wrong : durable<count_state, count_up> {
  count_state on(const count_up&) { return state(); }
};
ref<count_up> build(children& all) { return all.keyed<wrong>("counters"); }

#elif CASE == 58
// expect only: a guard's third argument takes one of the target's replies
ref<reserve> build(children& all, const ref<reserve>& stock) {
  return all.guard({.id = "guard"}, stock, [](const opened&) { return true; });
}

#elif CASE == 59
// expect only: the sender of a delivered event gets no reply
struct sender : durable<reserved, opened> {
  void on(const opened&) { deliver(*this, stock, reserve{}); }
  ref<reserve> stock;
};

#elif CASE == 60
// expect only: a delivered event outlives this program
struct unnamed {
  using reply = done;
};
struct sender : durable<reserved, opened> {
  void on(const opened&) { deliver(*this, to, unnamed{}); }
  ref<unnamed> to;
};

#elif CASE == 61
// expect only: a reminder outlives this program
struct unnamed {};
struct sleeper : durable<reserved, unnamed> {
  void on(const unnamed&) { remind_after(*this, "again", std::chrono::seconds{1}, unnamed{}); }
};

#elif CASE == 62
// expect only: a reminder must deliver one of the actor's own events
struct sleeper : durable<reserved, opened> {
  void on(const opened&) { remind_after(*this, "close", std::chrono::seconds{1}, closed{}); }
};

#elif CASE == 63
// expect only: a topic acknowledges an event when it is stored
void build(children& all) { all.topic<reserve>("reservations"); }

#elif CASE == 64
// expect only: a route responds with the event's reply
void route(http::routes& api, const ref<opened>& to) { api.post<opened>("/", to); }

#elif CASE == 65
// expect: this field has no JSON form
struct subscribe {
  ref<opened> listener;
  using reply = done;
};
void route(http::routes& api, const ref<subscribe>& to) { api.post<subscribe>("/", to); }

#elif CASE == 66
// expect only: a durable actor or a singleton cannot be isolated
struct risky : durable<reserved, opened> {
  void on(const opened&) {}
};
void build(children& all) { all.isolated<risky>({.id = "a"}); }

#elif CASE == 67
// expect only: the arguments of an isolated actor go to another process
struct risky : actor<> {
  explicit risky(int*) {}
};
void build(children& all, int* shared) { all.isolated<risky>({.id = "a"}, {}, shared); }

#elif CASE == 68
// expect only: the events and replies of an isolated actor and of its refs
struct shared_image {
  std::shared_ptr<int> pixels;
};
struct risky : actor<> {
  explicit risky(const ref<shared_image>&) {}
};
void build(children& all) { all.isolated<risky>({.id = "a"}, {}, ref<shared_image>{}); }

#elif CASE == 69
// expect only: an isolated actor cannot watch other actors
struct risky : actor<ended> {
  void on(const ended&) {}
};
void build(children& all) { all.isolated<risky>({.id = "a"}); }

#elif CASE == 70
// expect: include <coppice/runtime/process/external.hpp>
void build(children& all) { all.external({.id = "a"}, {.command = {"true"}}); }

#elif CASE == 71
// expect only: the limits come before an isolated actor's arguments
struct risky : actor<> {};
void build(children& all) { all.isolated<risky>({.id = "a"}, 7); }

#elif CASE == 72
// expect: needs `static T upgrade
struct before {
  int n = 0;
};
struct after {
  static constexpr int schema_version = 2;
  using previous_version = before;
};
const std::string shape = detail::shape_of<after>();

#elif CASE == 73
// expect: `downgrade` must be
struct before {
  int n = 0;
};
struct after {
  static constexpr int schema_version = 2;
  static after upgrade(const before&);
  before downgrade() const;
  using previous_version = before;
};
const std::string shape = detail::shape_of<after>();

#elif CASE == 74
// expect: cannot contain itself
struct before {
  int n = 0;
};
struct after {
  std::vector<after> replies;
  static constexpr int schema_version = 2;
  static after upgrade(const before&);
  using previous_version = before;
};
const std::string shape = detail::shape_of<after>();

#elif CASE == 75
// expect: a struct without fields needs no migration
struct before {};
struct after {
  static constexpr int schema_version = 2;
  using previous_version = before;
  static after upgrade(const before&);
};
const std::string shape = detail::shape_of<after>();

#elif CASE == 76
// expect: a map's key or a set's element cannot have a `previous_version`
struct after {
  static constexpr int schema_version = 2;
  using previous_version = void;
  bool operator<(const after&) const;
};
const std::string shape = detail::shape_of<std::map<after, int>>();

#elif CASE == 77
// expect only: write `deliver(*this, to, event)`
void mistake(const ref<charge>& to) { deliver(to, charge{}); }

#elif CASE == 78
// expect: write `remind_at(*this, name, when, event)`
// expect also: write `remind_after(*this, name, delay, event)`
// expect also: write `remind_every(*this, name, period, event)`
// expect also: write `remind_on(*this, name, when, event)`
// expect also: write `has_reminder(*this, name)`
// expect also: write `cancel_reminder(*this, name)`
void mistakes() {
  remind_at("due", std::chrono::system_clock::now(), charge{});
  remind_after("due", 1s, charge{});
  remind_every("due", 1s, charge{});
  remind_on("due", {.cron = "30 2 * * *"}, charge{});
  if (has_reminder("due")) cancel_reminder("due");
}

#elif CASE == 79
// expect only: a queue holds one event type: add a queue for each
ref<charge, refund> mistakes(children& all, const ref<charge, refund>& bank) {
  all.queue<charge, refund>({.id = "jobs"}, bank);
  all.queue<charge, refund>({.id = "jobs", .max_in_flight = 1}, bank);
  return all.queue<charge, refund>("jobs", bank);
}

#elif CASE == 80
// expect only: a topic holds one event type: add a topic for each
ref<charge, refund> mistakes(children& all) {
  all.topic<charge, refund>({.id = "jobs"});
  return all.topic<charge, refund>("jobs");
}

#elif CASE == 81
// expect: a request's handler returns its reply R
// expect also: handler_is_valid<wrong, charge>
// expect also: // returns a class
// expect also: // returns nothing
struct wrong : durable<reserved, charge, refund> {
  result<reserved> on(const charge&);  // returns a class
  void on(const refund&);  // returns nothing
};
void mistake(children& all) { all.keyed<wrong>("wrong"); }

#elif CASE == 82
// expect only: an actor that starts an activity must handle its result
struct payer : durable<reserved, opened> {
  void on(const opened&) { start_activity(*this, payments, charge{}); }
  activity_ref<charge> payments;
};

#elif CASE == 83
// expect only: an activity outlives this program
struct unnamed {
  using reply = done;
};
void mistake(children& all, const ref<unnamed>& worker) { all.activity<unnamed>("jobs", worker); }

#elif CASE == 84
// expect only: `start_activity` takes the durable actor first
void mistake(const activity_ref<charge>& payments) { start_activity(payments, charge{}); }

#elif CASE == 85
// expect only: `enumerator_names` lists a name twice
enum class step { first, last };
constexpr auto enumerator_names(step) {
  return enum_names<step>({{step::first, "first"}, {step::last, "first"}});
}
std::string mistake() { return http::to_json(step::last); }

#elif CASE == 86
// expect only: `enumerator_names` lists a value twice
enum class step { first, last };
constexpr auto enumerator_names(step) {
  return enum_names<step>({{step::first, "first"}, {step::first, "last"}});
}
std::string mistake() { return http::to_json(step::last); }

#elif CASE == 87
// expect only: a name in `enumerator_names` is empty or looks like a number
enum class step { first, last };
constexpr auto enumerator_names(step) {
  return enum_names<step>({{step::first, "first"}, {step::last, "1e3"}});
}
std::string mistake() { return http::to_json(step::last); }

#elif CASE == 88
// expect: `enumerator_names` must be a constexpr function
enum class step { first, last };
inline auto enumerator_names(step) {
  return enum_names<step>({{step::first, "first"}, {step::last, "last"}});
}
std::string mistake() { return http::to_json(step::last); }

#elif CASE == 89
// expect: name the caller that the check returns
struct employee {};
void mistake(http::routes& api, result<employee> (*check)(const http::request&)) {
  (void)api.group(check);
}

#elif CASE == 90
// expect: an event has no C array
struct wrong {
  char text[1 << 24];
};
static_assert(detail::checked_event<wrong>());

#elif CASE == 91
// expect: a reply must be movable, and its destructor must not throw
struct wrong {
  struct reply {
    ~reply() noexcept(false);
  };
};
static_assert(detail::checked_event<wrong>());

#elif CASE == 92
// expect only: a channel selects its members by the event's key
struct news {
  static constexpr std::string_view name = "news";
  int desk;
};
void mistake(children& top) { top.channel<news>("news"); }

#elif CASE == 93
// expect only: a channel's event goes to other nodes
struct news {
  int desk;
  static constexpr auto key = &news::desk;
};
void mistake(children& top) { top.channel<news>("news"); }

#elif CASE == 94
// expect only: a channel's members cannot reply
struct news {
  static constexpr std::string_view name = "news";
  int desk;
  static constexpr auto key = &news::desk;
  struct reply {};
};
void mistake(children& top) { top.channel<news>("news"); }

#elif CASE == 95
// expect only: an actor that joins a channel must list
struct news {
  static constexpr std::string_view name = "news";
  int desk;
  static constexpr auto key = &news::desk;
};
void mistake(actor<>& member, const channel_ref<news>& all) { join(member, all, 1); }

#elif CASE == 96
// expect only: must be a string or an integer
struct news {
  static constexpr std::string_view name = "news";
  int desk;
  static constexpr auto key = &news::desk;
};
void mistake(actor<news>& member, const channel_ref<news>& all) { join(member, all, "1"); }

#elif CASE == 97
// expect only: takes one value for each field
struct news {
  static constexpr std::string_view name = "news";
  int desk;
  static constexpr auto key = &news::desk;
};
void mistake(actor<news>& member, const channel_ref<news>& all) { join(member, all, 1, 2); }

#elif CASE == 98
// expect only: a durable actor cannot own a socket
struct wrong : durable<reserved, tcp::frame> {};
void mistake(wrong& self) { (void)tcp::connect(self, {}); }

#elif CASE == 99
// expect: an actor that connects must list tcp::frame
// expect also: an actor that follows drains must list coppice::draining
void mistakes(actor<>& self) {
  (void)tcp::connect(self, {});
  follow_drain(self);
}

#elif CASE == 100
// expect only: declare the coroutine as task<result<R>>
task<reserved> mistake() { co_return fail("sold out"); }

#elif CASE == 101
// expect warning: a coroutine passed to `then` never runs
void mistake(asked<reserve>& pending) {
  std::move(pending).then([](result<reserved>) -> task<> { co_return; });
}

#elif CASE == 102
// expect warning: a coroutine passed to `then` never runs
void mistake(durable_ask<reserve>& pending) {
  std::move(pending).then([](auto) -> task<> { co_return; });
}

#elif CASE == 103
// expect: a durable actor cannot spawn a child
// expect also: a durable actor cannot spawn a subtree
// expect also: a durable actor cannot delegate
// expect also: a durable actor cannot postpone
struct child : actor<> {};
struct wrong : durable<reserved, reserve> {};
void mistakes(wrong& self, reply_slot<reserved> slot) {
  (void)spawn_child<child>(self, {});
  (void)spawn_subtree(self, "tree", [](children&) {});
  delegate(self, ref<reserve>{}, reserve{}, std::move(slot));
  postpone<reserve>(self, true);
}

#elif CASE == 104
// expect: takes one or more of the actor's own events
// expect also: takes only requests whose reply is R
void mistakes(actor<>& self, reply_set<done>& replies) {
  postpone<reserve>(self, true);
  replies.ask(ref<reserve>{}, reserve{}, {});
}

#elif CASE == 105
// expect: an actor that follows entries must list
struct present {
  static constexpr std::string_view name = "present";
  int room;
  static constexpr auto key = &present::room;
};
void mistake(actor<>& self, const registry_ref<present>& all) { follow_entries(self, all, 1); }

#elif CASE == 106
// expect: a registry lists its values by key
// expect also: a registry's values go to other nodes
struct present {
  int room;
};
void mistakes(children& c) { c.add<registry<present>>("people"); }

#elif CASE == 107
// expect only: in any other actor, ask a queue instead
struct sender : actor<opened> {
  void on(const opened&) { deliver(*this, to, charge{}); }
  ref<charge> to;
};

#elif CASE == 108
// expect: this member of an in_memory actor's state cannot be encoded
// expect also: open_handles
// expect also: a pointer cannot leave the process
struct lobby_state {
  int count;
  std::vector<int*> open_handles;
};
struct lobby : in_memory<lobby_state, opened> {
  lobby() { change().count = 1; }
};

#elif CASE == 109
// expect: the timers of an in_memory actor travel with its state
struct lobby : in_memory<reserved, opened> {
  void on(const opened&) { send_after(1s, opened{}); }
};

#elif CASE == 110
// expect: add it with `keyed` or `singleton`
struct lobby : in_memory<reserved, opened> {
  void on(const opened&) {}
};
void mistake(children& c) { c.replicas<lobby>({.id = "lobbies"}); }

#endif
