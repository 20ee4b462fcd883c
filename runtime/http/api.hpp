// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/http/metrics.hpp>
#include <coppice/supervision/feed.hpp>
#include <coppice/supervision/tree.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {
class actor_tail;
}

/// What a node can be asked over HTTP, and how it answers.
///
///     coppice::http::api api{view, [](const coppice::http::audit_record& a) { log(a); }};
///     options.at_once = &coppice::http::api::at_once;
///     coppice::http::server server{options, [&](const auto& request) { return api(request); }};
///
/// - `GET /health/live`: 200, or 503 with the reasons: only a new process can help.
/// - `GET /health/ready`: 200, or 503 with the reasons why not.
/// - `GET /health/identity`: the name of the cluster.
/// - `GET /metrics`: for Prometheus.
/// - `GET /api/tree?path=/shop&format=json`: the supervision tree, or a part; `format=text` for
///   people.
/// - `GET /api/tree/follow?path=/shop`: a stream, `{"snapshot":tree}` and then
///   `{"version":..,"parent":..,"child":..}` for each change.
/// - `GET /api/tail?path=/shop/stock`: a stream of that actor's turns, only for admins.
/// - `GET /api/members`: this node, what is missing of its tree, and its opinion of the others.
/// - `POST /api/kill` `{"path":"/shop/stock"}` or `{"node":"alpha"}`: kills an actor, or this
///   process.
/// - `POST /api/stop` `{}`: stops this node in order.
/// - `GET /api/groups`: its groups, where else they run, and how the last failover went.
/// - `POST /api/drain` `{}`: other nodes ask it no more; `POST /api/undrain` `{}` ends that. Both
///   return at once; `left` of `/api/groups` tells when nobody elsewhere waits for it any more.
///   The last node that serves a group refuses a drain and a restart without `"confirm":"true"`.
/// - `GET /api/queues`: how much waits in each queue. `GET /api/letters?queue=hooks`: events that
///   were given up; with `&number=17` that one, and its event.
/// - `POST /api/queue` `{"queue":"hooks","action":"retry","number":"17"}`: puts a letter in again;
///   `drop` deletes it. The number may be `all`. `pause` and `resume` stop and continue deliveries.
/// - `GET /api/waiting?queue=hooks&key=ann`: a page of waiting messages. `POST /api/waiting/retry`
///   `{"queue":"hooks","key":"ann"}` retries those that have failed. `POST /api/waiting/drop`
///   `{"queue":"hooks","number":"17"}` makes one a dead letter.
/// - `GET /api/topics`: topics and their subscriptions. `POST /api/topic`
///   `{"topic":"bids","subscription":"mail","action":"unsubscribe"}`: one step of a removal.
/// - `POST /api/state/list` `{"group":"pages","prefix":"a","after":"ab","limit":"100"}`: a page of
///   a durable group's keys. `POST /api/state/get` `{"group":"pages","key":"ab"}`: a key's state.
/// - `POST /api/mode` `{"mode":"basic","set":"on"}`: overrides a degraded mode on all nodes; `set`
///   may also be `off` or `auto`. `/api/members` lists the modes.
/// - `POST /api/cut` `{"from":"beta","ms":"3000"}`: discards that peer's data for a while; `"0"`
///   ends that. Requires `cluster.allow_faults`.
/// - `POST /api/restart` `{}`: the same as `stop`, with the exit code 75, for the supervisor of the
///   process to start it again at once.
///
/// Health is told to everyone whom the server lets in, the rest to who is authorised. Who is too
/// slow for the changes of a tree is told how many are missing, `{"lost":12}`, and gets a new
/// snapshot behind it.
namespace coppice::http {

struct health_report {
  bool live = true;
  bool ready = true;
  std::vector<std::string> reasons{};  ///< why it is not ready
  std::vector<std::string> stuck{};  ///< why it does not live
  std::vector<std::string> degraded{};  ///< outages that leave it ready
};

/// A store or a broker as one node sees it.
struct dependency_row {
  std::string name;  ///< a store's path or URL; the queue of a broker
  std::string
      state;  ///< `available`, `unreachable`, `full`; of a store also `connecting`, `mismatch`
  std::string reason{};
  std::string identity{};  ///< of a store that has been reached

  struct replica {
    std::string address;
    std::string role;  ///< `leader`, `follower`, `learner`, `leaderless` or `unreachable`
    std::uint64_t bytes = 0, quota_bytes = 0;
    std::string reason{};
  };
  std::vector<replica> members{};  ///< of a store with `replicas`
  std::uint64_t commits = 0;  ///< the node's commit counter in a store; 0: it is unknown
  std::string writer{};  ///< the id that this process stores with that counter
};

struct shard_row {
  dependency_row store;
  std::uint64_t rewinds = 0;  ///< how often it has lost commits of this process
};

/// Something that needs an operator although the node runs; see docs/operating/alerts.md.
struct problem_row {
  std::string kind;
  std::string subject;  ///< a queue, group or shard; empty: the node
  std::string text;
};

/// A recent failure. See docs/concepts/monitoring.md for the kinds.
struct recent_failure_row {
  std::string kind;
  std::string path;
  std::string text;
  std::chrono::milliseconds ago{0};
};

struct node_status {
  std::string name;
  std::string cluster{};
  std::string incarnation{};  ///< of the process, as hexadecimal digits
  std::chrono::milliseconds up{0};
  std::uint64_t actors = 0;
  std::uint64_t restarts = 0;
  std::uint64_t dead_letters = 0;
  /// Children that wait for their restart or are parked, and that it is ready without.
  std::vector<std::string> missing{};
  std::optional<dependency_row> store{};  ///< none: the node needs no store
  std::vector<dependency_row> brokers{};
  std::string program{}, config_digest{};  ///< of the cluster file that it has read
  bool allows_faults = false;
  std::vector<std::string> cut_from{};  ///< the peers whose data it discards
  std::vector<std::string> warnings{};  ///< about the cluster's clocks and the store's members
  /// Texts with stack traces: each node's crash of the last day; the quarantine and overdue
  /// handlers.
  std::vector<std::string> last_crashes{}, incidents{};
  std::string service{}, build{};  ///< the name of its tree, and a hash of its binary
  std::vector<std::string> unreadable{};  ///< the groups whose records it has lately failed to read
  std::vector<problem_row> problems{};
  std::vector<recent_failure_row> failures{};
  std::vector<shard_row> shards{};  ///< by number; empty: the store has none
  bool is_stopping = false;
  bool is_held_back = false;  ///< because its build cannot read the stored data
  bool has_other_builds = false;  ///< a peer that runs one of its groups has another build
};

/// Another node as this one sees it.
struct member {
  std::string name;
  std::string address{};
  std::string zone{};
  std::vector<std::string> roles{};
  std::string opinion{};  ///< the name of an `opinion`, or `absent`
  std::string why{};  ///< the last change of opinion
  std::string incarnation{};  ///< empty: not known yet
  std::chrono::milliseconds since{0};  ///< that the opinion has been so
  bool bypassed = false;
};

/// A group as this node has it; counts are of asks.
struct group_row {
  struct place {
    std::string node;
    std::uint32_t copies = 0;
    std::string state{};  ///< `up`, `suspect`, `not ready`, `draining`
    bool bypassed = false;
  };
  std::string path;
  std::uint32_t copies = 0, running = 0;
  std::uint32_t in_hand = 0, elsewhere = 0, waiting = 0;
  std::vector<place> places{};  ///< other nodes
  std::uint64_t sent_again = 0;  ///< after a node was lost, since the start
  std::uint32_t last_asks = 0;  ///< of those, at the last loss; 0: there was none
  std::chrono::microseconds last_slowest{0};
  std::chrono::milliseconds last_ago{0};
  bool is_singleton = false;
  /// Whether this node hosts the group, even if none of its actors is active here.
  bool is_hosted = true;
  /// Empty: the group needs no role. None: no builder of this node has added the group.
  std::optional<std::string> role{};
  bool is_added_later = false;  ///< below a child that was started by a call
  std::uint32_t rank = 0;  ///< of this node, see `group_options::rank`
  /// The node has a better rank than the group's current nodes, but has not been up for long
  /// enough.
  bool is_on_probation = false;
  bool has_given_up = false;  ///< the node could not start the singleton, so it has lost its rank
  std::uint32_t staying = 0;  ///< keys that another node owns, and that have not left this one yet
  std::vector<std::string> staying_examples{};  ///< a few of them, each with its work
};
struct group_report {
  bool draining = false;
  bool left = false;  ///< draining, and nobody elsewhere waits for an answer
  /// How long it takes until a node that is silent is given up: the least and the most.
  std::chrono::milliseconds noticed_first{0}, noticed_last{0};
  std::vector<group_row> groups{};

  /// This node's copy of a registry.
  struct registry {
    std::string path;
    std::uint64_t entries = 0;  ///< of all nodes
    std::uint64_t own_entries = 0;  ///< those that this node's actors have registered
  };
  std::vector<registry> registries{};
};

/// A queue, over all nodes that serve it.
struct queue_row {
  std::string queue;
  std::uint64_t waiting = 0, aside = 0, in_hand = 0, dead = 0;
  std::chrono::milliseconds oldest{0};  ///< for how long the first one has waited
  double per_second = 0;  ///< handled, lately
  bool paused = false;
  std::uint32_t missing = 0;  ///< partitions that have not answered
  std::uint32_t partitions = 32;  ///< the inbox of a durable group or a topic has 8
  bool on_kafka = false;
  /// Kafka's records after the committed offsets, in all partitions; none: not known to this node.
  std::optional<std::uint64_t> lag{};
  std::string missing_role{};  ///< the queue's role, if no running node has it
};
/// An event that was given up.
struct letter_row {
  struct cause {
    std::int64_t at_ms = 0;  ///< the last of them, since 1970
    std::uint32_t times = 1;
    std::string code{};
    bool may_be_handled = false;
    std::string why{};
  };
  std::uint64_t number = 0;
  std::int64_t put_ms = 0, died_ms = 0;  ///< since 1970
  std::uint32_t tries = 0;
  std::vector<cause> causes{};
  std::string event{};  ///< its fields as JSON, if it was asked for by its number
  bool overtaken = false;  ///< a retry arrives after later messages of its sender or key
};

/// Some of a queue's waiting messages.
struct waiting_selection {
  std::string queue;
  std::optional<std::string> key{};
  std::uint64_t number = 0;  ///< 0: any
  std::string after{};  ///< `next` of the previous page
  std::uint64_t limit = 100;
};
/// The outcome of a command for a queue.
struct queue_change {
  std::uint64_t changed = 0;
  std::uint64_t overtaken = 0;  ///< among the retried dead letters
  bool paused = false;
};

struct topic_row {
  struct subscription {
    std::string name{};
    bool declared = false;  ///< by this node's tree
    bool served = false;  ///< a running node delivers the messages of its queue
    bool removing = false;  ///< its removal has begun and not ended
    std::uint64_t waiting = 0;  ///< published messages that its queue has not taken yet
    bool more = false;  ///< the count has stopped at its limit
  };
  std::string topic;
  std::vector<subscription> subscriptions{};
};
/// The outcome of one request to remove a subscription.
struct removal_step {
  bool done = false;
  std::chrono::milliseconds wait{0};  ///< before the next request
  std::uint64_t discarded = 0;  ///< messages that this request has deleted
  bool rows_kept = false;  ///< when done: its queue is still in use, so no message was deleted
};

struct state_keys_page {
  std::vector<std::string> keys;
  std::string next;  ///< empty after the last page
};

/// The outcome of one request of `coppice state migrate`.
struct migration_step {
  std::uint64_t examined = 0, converted = 0;
  std::vector<std::pair<std::string, std::string>>
      failures{};  ///< keys, and why they are unchanged
  std::string next{};  ///< empty after the last step
};

/// A degraded mode that this node declares.
struct mode_row {
  std::string name;
  bool on = false;
  std::string set = "auto";  ///< or an operator's `on` or `off`
  std::string cause{};  ///< of its value; empty: it has never changed
  std::chrono::milliseconds since{0};  ///< how long it has had its value
};
/// An operator's last command for a mode, which this node need not declare.
struct override_row {
  std::string mode;
  std::string set;  ///< `on`, `off` or `auto`
  std::uint64_t stamp = 0;  ///< the command with the highest one wins
};
struct mode_report {
  std::vector<mode_row> modes{};
  std::vector<override_row> overrides{};
  std::vector<std::string> overloaded{};  ///< the paths of groups and actors that shed requests
};
struct override_outcome {
  override_row made;
  bool declared = false;  ///< this node has the mode
  std::string not_saved{};  ///< why it will not survive a restart; empty: it will
};

struct crash_listing {
  struct report {
    std::string id, node, signal, actor, key, event, text;
    std::int64_t at_ms = 0;
    bool resolved = false;  ///< the crashed node has put names to the stack, as far as it can
    std::vector<std::string> stack{};
    std::string label{};
  };
  struct entry {
    std::string report, scope, group, key, event;
    std::uint64_t crashes = 0;
    std::optional<std::int64_t> trial_in_ms{};  ///< none: it lasts until it is released
  };
  std::vector<report> reports{};
  std::vector<entry> quarantine{};
};

/// What the API needs of a node. Called by one thread at a time, but for `health`.
class node_view {
 public:
  virtual ~node_view() = default;

  /// Must not wait; any thread, also while another one is in here.
  virtual health_report health() = 0;
  virtual node_status status() = 0;
  virtual std::vector<member> members() = 0;
  virtual std::vector<metric> metrics() = 0;
  /// What is at this path and below; empty: all. `not_found`.
  virtual result<tree_node> tree(const std::string& path) = 0;
  /// All changes of the tree from now on. `stopped`: there is none.
  virtual result<tree_feed> follow() = 0;
  /// Kills the actor's incarnation: its supervisor does what its rules say.
  virtual result<void> kill(const std::string& path) = 0;
  /// Ends the process at once. Need not return.
  virtual void kill_node() = 0;
  /// Begins to stop the node in order, and returns.
  virtual result<void> stop() = 0;

  virtual group_report groups() = 0;
  virtual result<void> drain() = 0;
  virtual result<void> undrain() = 0;
  /// As `stop`, to be started again.
  virtual result<void> restart() = 0;

  virtual std::vector<queue_row> queues() = 0;
  /// `number` 0: all, the first hundred of each lane.
  virtual result<std::vector<letter_row>> letters(const std::string& queue,
                                                  std::uint64_t number) = 0;

  /// Sentences about stored data that no node serves, and unused `[[queue]]` entries.
  virtual std::vector<std::string> queue_warnings() = 0;
  /// See `coppice::list_keys`.
  virtual result<state_keys_page> state_keys(const std::string& group, const std::string& prefix,
                                             const std::string& after, std::uint32_t limit) = 0;
  virtual result<std::string> state_json(const std::string& group, const std::string& key) = 0;
  /// A page of the key's rows in the journal or table `<group>/<name>`.
  virtual result<std::string> rows_json(const std::string& id, const std::string& key,
                                        const std::string& after) = 0;

  virtual mode_report modes() = 0;
  /// With stamp 0, the node chooses one above all that it knows. `invalid`: the name or the
  /// setting is; `already_present`: the node knows a later override.
  virtual result<override_outcome> set_mode(const override_row& wanted) = 0;

  /// The topics that have stored subscriptions and, in a cluster, the others of this node.
  virtual result<std::vector<topic_row>> topics() = 0;
  /// Returns soon, and is called again until it is done. `running`: the subscription is in use.
  virtual result<removal_step> unsubscribe(const std::string& topic,
                                           const std::string& subscription) = 0;

  /// Discards the peer's data for `time`. `denied`: the cluster file does not allow faults.
  virtual result<void> cut(const std::string& from, std::chrono::milliseconds time) = 0;

  virtual crash_listing crashes() = 0;
  /// Ends the entries of this report, or all if it is empty. Returns their number.
  virtual result<std::uint64_t> release_quarantine(const std::string& report) = 0;

  /// The node's types and, if `with_store`, the stored schemas; see docs/internals/catalog.md.
  virtual result<std::string> catalog(bool with_store) = 0;
  /// Ends the wait of a node that cannot read stored data.
  virtual result<void> accept_unreadable() = 0;
  /// Converts records after this key for a moment.
  virtual result<migration_step> migrate_state(const std::string& group,
                                               const std::string& after) = 0;
  /// Scans the id's rows for a moment. True: its catalog entries are up to date.
  virtual result<bool> refresh_catalog(const std::string& id, bool is_first_step,
                                       bool is_broker_drained) = 0;
  /// `only_reloads`: another node has erased the record.
  virtual result<void> erase_state(const std::string& group, const std::string& key,
                                   bool only_reloads) = 0;

  /// `action` is `retry`, `drop`, `drop_waiting`, `pause` or `resume`.
  virtual result<queue_change> apply_to_queue(const std::string& queue, const std::string& action,
                                              std::uint64_t number) = 0;
  /// A page of waiting messages. With a `number`, that message and its payload.
  virtual result<std::string> waiting_json(const waiting_selection& chosen) = 0;
  /// Ends the retry delay of the selected messages.
  virtual result<queue_change> retry_waiting(const waiting_selection& chosen) = 0;
  /// The reminders of a durable actor, and its incoming and outgoing messages.
  virtual result<std::string> pending_json(const std::string& group, const std::string& key) = 0;
  /// As `state_keys`, for the keys whose leading fields in the index have the values `equal`.
  virtual result<state_keys_page> index_keys(const std::string& index,
                                             const std::vector<std::string>& equal,
                                             const std::string& prefix, const std::string& after,
                                             std::uint32_t limit) = 0;

  /// Follows the turns of the actor at this path, until the result is destroyed.
  virtual result<std::shared_ptr<detail::actor_tail>> open_tail(const std::string& path) = 0;
};

/// Of each attempt to change something.
struct audit_record {
  std::string action;  ///< `kill`, `stop`, `drain`, `undrain`, `restart`; of a queue `retry`,
                       ///< `drop`, `pause`, `resume`; `mode`; `unsubscribe`; `cut`
  std::string target;  ///< a path, or a node's name
  std::string peer;  ///< who asked: address and port, and by whose certificate
  bool allowed = false;
  std::string outcome;  ///< `done`, or why not
};

struct api_options {
  /// Streaming clients at the same time; one more is refused: 503.
  std::size_t followers = 16;
  std::chrono::milliseconds follow_pause{100};  ///< the most that a change may wait to be told
  std::string cluster{};  ///< for `/health/identity`, which answers 404 if this is empty
  /// For `/health/identity`: where a client on this machine finds the token. Null: it is not told.
  std::function<std::string()> token_file{};
};

/// Answers requests, on any thread: those about health at once, the others one after another. Has a
/// thread of its own while somebody follows.
class api {
 public:
  using audit = std::function<void(const audit_record&)>;

  /// `node` must outlive it. `tell` is called for every attempt to kill or stop, allowed or not.
  api(node_view& node, audit tell, api_options options = {});
  /// Ends the streams.
  ~api();
  api(const api&) = delete;
  api& operator=(const api&) = delete;

  response operator()(const request& asked);
  /// Whether the answer waits for nobody, see `server_options`: that about health, so that a
  /// probe is not kept waiting by somebody who looks at a busy tree.
  static bool at_once(const request& asked);

 private:
  struct implementation;
  std::unique_ptr<implementation> impl_;
};

}  // namespace coppice::http
