// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/health.hpp>
#include <coppice/supervision/calls.hpp>
#include <coppice/supervision/decision.hpp>
#include <coppice/supervision/detail/child_deadlines.hpp>
#include <coppice/supervision/detail/id_index.hpp>
#include <coppice/supervision/report.hpp>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace coppice {

class children;
struct tree_change;

namespace detail {

struct child_reporter;
struct feed_queue;

extern template struct wire_record<which_children>;
extern template struct wire_record<which_child>;
extern template struct wire_record<count_children>;
extern template struct wire_record<get_childspec>;
extern template struct wire_record<terminate_child>;
extern template struct wire_record<restart_child>;
extern template struct wire_record<delete_child>;

/// What all supervisors of one tree share.
struct supervision_scope {
  explicit supervision_scope(supervision_observer* observer) noexcept;
  ~supervision_scope();

  void root_is_up();
  void root_has_ended(const exit_reason& why);

  /// Tells the followers of the tree. Only while `followed`.
  void tell(tree_change change);

  struct missing_entry {
    missing_child child;
    std::chrono::milliseconds next{0};  ///< when it is tried
    std::shared_ptr<health_signal> health{};
    std::shared_ptr<const void> failed_start{};  ///< see `failure_account::pin_failed_start`
  };
  using missing_entries = std::unordered_map<const cell*, missing_entry>;
  /// Notes and reports that `child` is not there.
  void misses(const cell* child, const missing_entry& what);
  /// `child` runs again; or, without a report, nobody tries to start it any more.
  void misses_no_more(const cell* child, bool runs);
  /// No child of `supervisor` is missing any more, for that has ended.
  void forget_missing(const cell* supervisor);

  supervision_observer* const watch;
  std::mutex guard;
  std::condition_variable changed;
  bool up = false;                   ///< the root has started once
  std::optional<exit_reason> ended;  ///< why the root has ended
  bool settled = false;              ///< the observer has been told so

  std::atomic<bool> followed{false};
  std::atomic<std::uint64_t> version{0};  ///< of the last change that was told
  std::mutex feed_guard;
  std::vector<std::weak_ptr<feed_queue>> feeds;

  std::uint64_t chance = 0;  ///< for the lengths of pauses
  std::mutex missing_guard;
  /// By supervisor: one that ends with its children is quick, however many others are missing.
  std::unordered_map<const cell*, missing_entries> missing;
  std::atomic<std::size_t> missing_count{0};
};

/// The number that an id is; zero: it is none.
std::uint64_t number_in(std::string_view id) noexcept;

struct blueprint;

/// The addresses of a supervisor's children. Outlives the supervisor's incarnations, so that a
/// restarted one finds them again.
struct address_book {
  using shared = std::shared_ptr<address_book>;

  address_book();
  ~address_book();
  address_book(const address_book&) = delete;
  address_book& operator=(const address_book&) = delete;

  struct entry {
    cell_ptr cell;
    shared below;  ///< of a supervisor
  };

  std::uint32_t hash(std::string_view id) const noexcept;
  std::uint32_t find(std::string_view id) const {
    return ids.find(hash(id), [&](std::uint32_t i) { return cells[i]->id() == id; });
  }
  cell* at(std::uint32_t index) const {
    return index < cells.size() ? cells[index].get() : nullptr;
  }
  void put(std::uint32_t index, entry e);
  /// A child of the previous incarnation, to be taken over; null if there was none of that id.
  entry* former(std::string_view id);
  /// All children become former ones.
  void turn_the_page();
  /// The supervisor is built anew: forgets how, and what has left it since.
  void forget_blueprint();
  /// Ends the former ones that nobody has taken over.
  void end_former(const exit_reason& why);
  /// Tells the child at `index`, and all that is below it, what becomes of its events while nobody
  /// runs it: `hold`, `park` or `clear`. Not `itself`: only those below.
  void tell(std::uint32_t index, control what, bool itself = true);
  void tell_all(control what);
  /// Ends the address at `index` and all below it.
  void end(std::uint32_t index, const exit_reason& why);
  void end_entry(const entry& e, const exit_reason& why) const;
  /// Ends all addresses; the supervisor may be started again.
  void end_cells(const exit_reason& why);
  /// The same when the supervisor's own address ends.
  void end_all(const exit_reason& why);

  std::vector<cell_ptr> cells;  ///< by child_index; null: there is none
  std::unordered_map<std::uint32_t, shared> below;  ///< of those that are supervisors
  std::vector<bool> built;  ///< by child_index: added by the builder, not by a call
  /// Of the ids, by child_index, if it is dynamic: the ids lie in memory that has been long idle.
  std::vector<std::uint32_t> hashes;
  id_index ids;
  std::unordered_map<std::string, entry> formers;
  bool dynamic = false;  ///< its ids are numbers, given in turn
  bool is_from_builders = false;  ///< builders have added this supervisor and all above it
  std::uint64_t numbered = 0;  ///< the last one
  std::unique_ptr<blueprint> as_built;  ///< of a subtree; null: a builder runs at each start
  std::chrono::milliseconds max_wait{0};  ///< in the children's mailboxes; see `group_options`
};

/// What the builder of a subtree has added. It runs once, so that the next incarnation of the
/// supervisor is made from this. A child's arguments stay in its cell, also when that has ended.
struct blueprint {
  struct child {
    child_options spec;
    cell_ptr cell;
    address_book::shared below;  ///< of a supervisor
  };
  bool complete = false;  ///< the builder has not thrown
  supervisor_spec spec{};
  bool ignored = false;
  std::vector<child> children{};
  std::unordered_set<const address_book*> books{};  ///< each `below` of `children`
};

/// A failed restart is tried again when what waits in the supervisor's mailbox has been handled.
struct retry_restart {
  using runtime_only = void;
  child_index child;
  std::uint32_t incarnation;
};

/// A long list of children is written in slices; this brings the next one.
struct list_on {
  using runtime_only = void;
};

/// A call that has been passed on to the decision.
struct open_call {
  struct outcome {
    cell* child;
    std::uint32_t incarnation;
    bool running;
  };
  request* waiting = nullptr;
  void (*succeed)(request& waiting, const outcome& how) = nullptr;
};

/// What a supervisor is told when it is made, besides what builds its children.
struct supervisor_place {
  std::shared_ptr<supervision_scope> scope;
  std::shared_ptr<address_book> book;
  bool root = false;
  std::shared_ptr<const dynamic_options> dynamic{};  ///< null: its children are added by hand
  bool named = false;  ///< dynamic children that have names, not numbers
};

/// A supervisor's own defaults: a deadline would kill it half-way through stopping its children,
/// and their deadlines bound its start.
child_options as_supervisor(child_options spec);

}  // namespace detail

/// The supervisor actor: a decision, and what it takes to carry it out. Made by `children` only.
class supervisor
    : public actor<detail::start_child_call, terminate_child, restart_child, delete_child,
                   interleaved<which_children>, interleaved<which_child>,
                   interleaved<count_children>, interleaved<get_childspec>, detail::retry_restart,
                   detail::child_ended, interleaved<detail::list_on>> {
 public:
  using builder = std::function<void(children&)>;

  supervisor(const detail::supervisor_place& where, builder build);
  ~supervisor();

  task<> started();
  task<> stopping(const exit_reason& why);
  void child_report(detail::control_node& report);
  void killed();

  void on(detail::start_child_call call, reply_slot<child_address> slot);
  void on(const terminate_child& call, reply_slot<done> slot);
  void on(const restart_child& call, reply_slot<child_address> slot);
  void on(const delete_child& call, reply_slot<done> slot);
  void on(which_children call, reply_slot<child_list> slot);
  result<child_info> on(const which_child& call);
  child_counts on(const count_children& call);
  result<child_options> on(const get_childspec& call);
  void on(const detail::retry_restart& r);
  void on(const detail::child_ended& e);
  void on(const detail::list_on& l);

 protected:
  /// Only in a constructor. The children's `started()` and `stopping` then overlap, but their
  /// constructors still run one at a time, in order.
  void overlap_children() noexcept;
  /// Starts a dynamic child under the next number.
  void start_numbered(const detail::child_maker& maker, detail::open_call call);
  /// The same under a name, without a limit, where the place says so.
  child_index start_named(const detail::child_maker& maker, std::string_view id);
  /// Adds and starts a child that is restarted even if this start fails. `no_child`: it could not
  /// be created.
  child_index start_added(const detail::child_maker& maker, const child_options& spec);
  /// False: the child has not stopped yet.
  bool delete_if_stopped(child_index child);
  /// Stops a dynamic child permanently.
  void put_away(child_index child);
  /// Null: there is none.
  detail::cell* child_at(child_index child) const { return book_->at(child); }
  bool is_parked(child_index child) const { return mind_->state(child) == child_state::parked; }
  const child_options& options_of(child_index child) const { return mind_->spec(child); }
  bool children_have_max_wait() const noexcept { return book_->max_wait.count() > 0; }
  /// Another number for each supervisor and incarnation.
  std::uint64_t chance() const;

 private:
  /// A wait of unknown length that the shell itself ends: for the start of all children, or for
  /// the end of the last.
  struct gate : detail::waiting {
    auto make_awaiter() noexcept { return detail::wait_awaiter{this}; }
  };
  struct alarm : detail::waiting {
    supervisor* owner = nullptr;
  };
  struct listing {
    reply_slot<child_list> slot;
    child_list list;
    child_index next;
  };

  std::chrono::milliseconds now() const noexcept;
  void build();
  void end_added(const exit_reason& why);
  void apply();
  void carry_out(action& a);
  void arm(const action& a);
  void watch_deadlines();
  void deadlines_passed();
  detail::child_reporter reporter() const;
  void pause_or_retry(const action& a);
  void tell_changes();
  void tell_top(child_state state) const;
  detail::cell& cell_of(child_index child) const { return *book_->cells[child]; }

  void add_and_start(const detail::child_maker& maker, const child_options& spec,
                     std::string_view id, detail::open_call call, bool stays = false);
  child_index find(std::string_view id, const ref<>& child) const;
  bool was_ours(std::string_view id, const ref<>& child) const;
  error refusal(errc code, std::string_view id) const;
  call_id open(detail::open_call call);
  void close(const action& a);
  child_info info(child_index child) const;
  void post_list_on();
  bool write_slice(listing& l) const;

  std::shared_ptr<detail::supervision_scope> scope_;
  std::shared_ptr<detail::address_book> book_;
  builder build_;
  const std::shared_ptr<const dynamic_options> dynamic_;  ///< null: an ordinary supervisor
  bool root_;
  bool overlaps_ = false;
  bool told_all_ = false;  ///< to those who follow the tree: each child once, if need be

  std::optional<decision> mind_;
  decision::actions actions_;
  std::optional<exit_reason> failed_start_;
  exit_reason why_;  ///< why this incarnation ends
  gate* open_when_up_ = nullptr;
  gate* open_when_down_ = nullptr;
  detail::child_deadlines deadlines_;
  alarm alarm_;
  std::vector<detail::open_call> calls_;  ///< by call_id
  std::vector<call_id> free_calls_;
  std::vector<listing> listings_;
};

namespace detail {

cell_options options_for(const child_options& spec) noexcept;

/// Makes the cell of a child: what its spec asks for of it. `made_once`: nobody makes another one
/// of the same arguments when its address has ended.
cell_ptr make_child(cell& parent, const actor_type& type, factory_ref made_by,
                    const child_options& spec, std::string_view id, std::uint32_t index,
                    bool made_once = true, std::chrono::milliseconds max_wait = {});

/// A dynamic supervisor: an `E` starts a child, whose address is an `Address`.
template <class E, class Address>
class started_by : public supervisor {
  static_assert(request_event<E>,
                "coppice: the event that starts a dynamic child names as its reply a ref to it: "
                "`using reply = coppice::ref<...>;`");
  static_assert(std::is_convertible_v<Address, reply_of<E>>,
                "coppice: the reply of the event that starts a dynamic child is a ref that the "
                "child's own converts to");

 public:
  template <template <class...> class List>
  using events =
      List<E, start_child_call, terminate_child, restart_child, delete_child,
           interleaved<which_children>, interleaved<which_child>, interleaved<count_children>,
           interleaved<get_childspec>, retry_restart, child_ended, interleaved<list_on>>;

 protected:
  using supervisor::supervisor;

  static void succeed(request& x, const open_call::outcome& how) {
    static_cast<request_node<E>&>(x).succeed(
        how.running ? reply_of<E>{detail_ref::make<Address>(how.child)} : reply_of<E>{});
  }
};

/// Knows its children's class, and what all of them are made of besides the event.
template <class T, class E, class... As>
class dynamic_supervisor : public started_by<E, typename T::address> {
 public:
  dynamic_supervisor(const supervisor_place& where, supervisor::builder build,
                     std::tuple<As...> fixed)
      : started_by<E, typename T::address>(where, std::move(build)), fixed_(std::move(fixed)) {}

  using supervisor::on;
  void on(E event, reply_slot<reply_of<E>> slot) {
    using made_by = factory<T, As..., E>;
    made_by factory = std::apply(
        [&event](const As&... fixed) {
          return made_by{{fixed..., std::move(event)}};
        },
        fixed_);
    this->start_numbered({&actor_type_of<T>, {&factory_type_of<T, As..., E>, &factory}},
                         {detail_slot::take(slot), &dynamic_supervisor::succeed});
  }

 private:
  std::tuple<As...> fixed_;
};

/// Its children are supervisors, each built from the event that has asked for it.
template <class E>
class dynamic_subtrees : public started_by<E, supervisor_ref> {
 public:
  using builder_of_one = std::function<void(children&, const E&)>;

  dynamic_subtrees(const supervisor_place& where, supervisor::builder build, builder_of_one each)
      : started_by<E, supervisor_ref>(where, std::move(build)), each_(std::move(each)) {}

  using supervisor::on;
  void on(E event, reply_slot<reply_of<E>> slot) {
    this->start_numbered(
        {.build = [each = each_, of = std::move(event)](children& all) { each(all, of); }},
        {detail_slot::take(slot), &dynamic_subtrees::succeed});
  }

 private:
  builder_of_one each_;
};

}  // namespace detail
}  // namespace coppice
