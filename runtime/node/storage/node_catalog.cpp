// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/catalog/key_rules_private.hpp>
#include <coppice/runtime/catalog/rollout_gate_private.hpp>
#include <coppice/runtime/catalog/row_copier_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/catalog/survey_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/group_hold_private.hpp>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace coppice::detail {

struct catalog_poll_due {};
struct catalog_page_due {};

namespace {

void tell_groups(const group_hosts* hosts, group_hold hold) {
  if (hosts) detail_ref::get(hosts->follower())->send(new event_node<group_hold_changed>({hold}));
}

}  // namespace

class node_catalog::monitor final : public actor<catalog_poll_due, catalog_page_due> {
 public:
  /// `copier` is empty for a store without shards.
  monitor(node_catalog* catalog, store::shard_set shards, ref<copy_rows> copier)
      : catalog_(*catalog),
        of_(catalog->of_),
        hosts_(of_.store->peers),
        shards_(std::move(shards)),
        copier_(std::move(copier)) {}

  void started() { send_after("poll", starting_poll, catalog_poll_due{}); }

  /// A failure of the check must not keep the service down.
  void stopping(const exit_reason& why) {
    if (why.what() != exit_reason::kind::crashed) return;
    set_verdict({});
  }

  void on(const catalog_poll_due&) {
    const bool has_store = of_.store->is_open() && of_.store->why_not_ready().empty();
    const bool up = of_.tree_now() && of_.tree->up() && has_store;
    if (of_.stopping) return;
    send_after("poll",
               !up               ? starting_poll
               : gate_.is_open() ? poll
                                 : held_poll,
               catalog_poll_due{});
    if (has_store && hosts_ && !gate_.is_open()) recall_holds();
    // The check needs the whole tree, whose start may in turn be waiting for a durable actor.
    if (up || !has_store) awaits_tree_since_ = cell_->now();
    pause_queues(gate_.knows_holds() && !gate_.is_open() &&
                 cell_->now() - awaits_tree_since_ < queue_wait_ms);
    if (hold_ == group_hold::undecided && cell_->now() - awaits_tree_since_ > tree_wait_ms)
      hold_groups(group_hold::none);
    if (!up) return;
    follow_peers();
    for (std::size_t i = 0; i < shards_.size(); ++i) outdate_stamps_after_rewind(i);
    if (is_sampling_ && waits_for_silent_shard()) continue_sample();
    if (!hosts_) gate_.open();
    else if (of_.options.accept_unreadable || catalog_.is_accepted_) gate_.accept(unreadable_);
    if (has_compared_) decide();
    else if (gate_.is_open()) set_verdict({});
    const bool has_shard_returned =
        (unchecked_shards_ & ~shards_.silent()) != 0 && cell_->now() >= retry_shards_at_;
    const bool is_due =
        has_shard_returned || (!unreadable_.empty() && cell_->now() > compare_again_at_);
    if (!is_sampling_ && (catalog_.is_outdated_.exchange(false) || is_due)) begin_sample();
  }

  void on(const catalog_page_due&) {
    if (!survey_.continue_if_needed(of_.stopping)) return;
    auto question = survey_.question();
    if (!question) return write_survey();
    ask(shards_.each[survey_.shard()], std::move(*question), longest_wait)
        .then([this, since = cell_->now()](const result<store::record>& answer) {
          const auto [pause, progress] = survey_.on_read(answer, since, cell_->now());
          if (!progress.empty()) of_.log.remark(cluster_options::weight::info, progress);
          send_after(pause, catalog_page_due{});
        });
  }

 private:
  static constexpr milliseconds starting_poll{10}, held_poll{100}, poll{1'000};
  static constexpr tick compare_again_ms = 30'000, tree_wait_ms = 1'000, queue_wait_ms = 60'000,
                        retry_shards_ms = 5'000;
  static constexpr std::size_t max_unreadable = 100;
  static constexpr const char* history_prefix = "k/%builds/";  // no escaped id contains "%b"
  static constexpr const char* held_prefix = "k/%held/";
  static constexpr std::uint32_t max_nodes = 10'000, max_holds = 10'000;

  void follow_peers() {
    if (!hosts_) return;
    peers_ = hosts_->catalog_peers();
    const bool is_news = survey_.follow(peers_);
    catalog_.is_complete_ = survey_.is_complete();
    if (is_news) catalog_.compare_again();
    // A peer that is held back needs to know whether this node can read those entries.
    std::set<std::uint64_t> disputed;
    for (const catalog_peer& p : peers_)
      disputed.insert(p.said.unreadable.begin(), p.said.unreadable.end());
    if (std::exchange(disputed_, disputed) != disputed) catalog_.compare_again();
  }

  /// A store that has gone back in time may have lost marks and catalog rows that running processes
  /// do not write again.
  void outdate_stamps_after_rewind(std::size_t shard) {
    const std::uint64_t rewinds = shard == store::home_shard
                                      ? of_.store->health().rewinds()
                                      : of_.store->shards().at(shard).health->rewinds();
    if (std::exchange(rewinds_[shard], rewinds) == rewinds) return;
    const std::uint64_t unique = durable_registry::of(cell_->home()).unique_id();
    ask(shards_.each[shard], catalog_change({epoch_stamps::outdating_row(unique)}), longest_wait)
        .then([this, shard](const result<store::written>& outcome) {
          if (!outcome) rewinds_[shard] = 0;
        });
  }

  // ---- the sample -------------------------------------------------------------------------------

  template <class F>
  void read_for_sample(store::look question, F take) {
    ask(shards_.each[sample_.shard()], std::move(question), longest_wait)
        .then([this, take, step = sample_step_](const result<store::record>& page) {
          if (step != sample_step_) return;  // its shard has been skipped meanwhile
          if (page) {
            take(*page);
            return continue_sample();
          }
          if (sample_.shard() != store::home_shard) {
            retry_shards_at_ = cell_->now() + retry_shards_ms;
            sample_.skip_shard();
            return continue_sample();
          }
          is_sampling_ = false;
          if (!has_compared_ && !gate_.is_open())
            catalog_.set_verdict("the node cannot compare its build with the stored data: " +
                                 page.error().message());
          catalog_.compare_again();
        });
  }

  void begin_sample() {
    is_sampling_ = true;
    sampling_since_ = cell_->now();
    sample_ = catalog_scan::sample(shards_.size());
    is_sample_final_ = survey_.is_complete();
    build_ = describe_build(cell_->home());
    if (!hosts_ || has_compared_) return continue_sample();
    read_for_sample({{}, max_nodes, history_prefix, end_of_prefix(history_prefix)},
                    [this](const store::record& found) {
                      for (const store::piece& row : found.rows) {
                        build_history history;
                        read_value(row.value, history);
                        if (history.has_fingerprint(fingerprint_of(build_))) {
                          gate_.open();
                          set_verdict({});
                        }
                        if (row.key == history_prefix + of_.options.node) history_ = history;
                      }
                    });
  }

  void check_stamp() {
    read_for_sample(epoch_stamps::question(), [this](const store::record& found) {
      if (survey_.check_stamp(sample_.shard(), found))
        catalog_.is_complete_ = is_sample_final_ = true;
    });
  }

  /// At the start, a healthy shard may be silent because it is connected only after the home.
  bool waits_for_silent_shard() const {
    constexpr tick connect_wait_ms = 3'000;
    if (!has_compared_ && cell_->now() - sampling_since_ < connect_wait_ms) return false;
    return sample_.shard() != store::home_shard && shards_.is_silent(sample_.shard());
  }

  void continue_sample() {
    ++sample_step_;
    while (waits_for_silent_shard()) sample_.skip_shard();
    if (!survey_.has_checked_stamp(sample_.shard())) return check_stamp();
    if (!sample_.question()) sample_.look_for_dropped_events(build_);
    if (auto question = sample_.question())
      return read_for_sample(std::move(*question),
                             [this](const store::record& page) { sample_.take(page); });
    is_sampling_ = false;
    stored_ = sample_.summary(is_sample_final_, stored_);
    set_unchecked_shards(sample_.skipped_shards());
    compare();
    decide();
  }

  void set_unchecked_shards(std::uint32_t shards) {
    if (std::exchange(unchecked_shards_, shards) == shards) return;
    of_.log.remark(shards == 0 ? cluster_options::weight::info : cluster_options::weight::warning,
                   shards == 0 ? "the node has compared its build with the data on all shards"
                               : silent_shards_text(shards) +
                                     "; the node will compare its build with that data later");
  }

  void compare() {
    has_compared_ = true;
    has_noted_build_ = false;
    // A search for dropped events can be long, and must leave the store to the service.
    const tick now = cell_->now();
    compare_again_at_ = now + std::max(compare_again_ms, 10 * (now - sampling_since_));
    unreadable_.clear();
    std::set<std::string> sentences;
    for (const catalog_entry& entry : stored_.entries) {
      const std::string why = why_unreadable(entry, build_, stored_);
      if (why.empty() || entry.role == data_role::dead_letter ||
          unreadable_.size() == max_unreadable)
        continue;
      unreadable_.push_back({entry.id, entry.identity(), why});
      sentences.insert("this build cannot read " + why);
    }
    const std::vector<std::string> logged = catalog_.unreadable();
    for (const std::string& text : sentences)
      if (std::ranges::count(logged, text) == 0)
        of_.log.remark(cluster_options::weight::warning, text);
    const std::lock_guard lock{catalog_.mutex_};
    catalog_.unreadable_.assign(sentences.begin(), sentences.end());
  }

  void decide() {
    if (!has_recalled_holds_ && !gate_.is_open() && !unreadable_.empty()) return;
    const std::string why_not =
        gate_.decide(unreadable_, stored_.is_complete, peers_, cell_->now());
    record_holds();
    if (why_not.empty() && !has_noted_build_) note_build();
    if (why_not.empty() && !is_recording_keys_) record_keys();
    if (!of_.stopping && survey_.begin_if_needed(unchecked_shards_))
      send_after(poll, catalog_page_due{});
    catalog_announcement own{survey_.phase()};
    for (const unreadable_entry& entry : unreadable_) own.unreadable.push_back(entry.identity);
    if (hosts_) hosts_->announce_catalog(std::move(own));
    if (!why_not.empty() && why_not != catalog_.why_not_ready())
      of_.log.remark(cluster_options::weight::warning, why_not);
    set_verdict(why_not);
  }

  void set_verdict(const std::string& why_not) {
    // A node that was held back stays so while it waits for its peers once more.
    const bool is_held = !why_not.empty() && (gate_.is_holding() || hold_ == group_hold::held_back);
    hold_groups(is_held ? group_hold::held_back : group_hold::none);
    if (why_not.empty()) pause_queues(false);
    catalog_.is_held_back_ = !why_not.empty() && gate_.is_holding();
    catalog_.set_verdict(why_not);
  }

  void pause_queues(bool on) { queue_registry::of(cell_->home()).awaits_build_check = on; }

  void hold_groups(group_hold hold) {
    if (std::exchange(hold_, hold) != hold) tell_groups(hosts_, hold);
  }

  /// Repeats while the gate is closed, because an operator may accept the build on another node.
  void recall_holds() {
    if (cell_->now() < recall_at_ || std::exchange(is_accessing_holds_, true)) return;
    ask(of_.store->engine(), store::look{{}, max_holds, held_prefix, end_of_prefix(held_prefix)},
        longest_wait)
        .then([this](const result<store::record>& found) {
          is_accessing_holds_ = false;
          recall_at_ = cell_->now() + (found ? poll : held_poll).count();
          if (!found) return;
          has_recalled_holds_ = true;
          for (const store::piece& row : found->rows)
            if (entry_hold hold; read_value(row.value, hold)) gate_.recall(hold);
          if (hold_ == group_hold::undecided && !gate_.knows_holds()) hold_groups(group_hold::none);
        });
  }

  /// For other nodes and later processes, which may find no peer to ask.
  void record_holds() {
    const std::vector<entry_hold> changes = gate_.changes();
    if (changes.empty() || std::exchange(is_accessing_holds_, true)) return;
    std::vector<store::piece> rows;
    rows.reserve(changes.size());
    for (const entry_hold& hold : changes)
      rows.push_back({held_prefix + std::to_string(hold.identity), row_value(hold)});
    ask(of_.store->engine(), catalog_change(std::move(rows)), longest_wait)
        .then([this, changes](const result<store::written>& outcome) {
          is_accessing_holds_ = false;
          if (!outcome) return;
          for (const entry_hold& hold : changes) gate_.on_stored(hold);
        });
  }

  /// Records that this build serves, and which fields it lacks.
  void note_build() {
    has_noted_build_ = true;
    std::vector<store::piece> rows;
    for (const auto& [id, types] : durable_registry::of(cell_->home()).all_types())
      if (auto row =
              types.state.own ? removed_fields_row(stored_, id, *types.state.own) : std::nullopt)
        rows.push_back(std::move(*row));
    build_history history = history_;
    const std::uint64_t build = cluster_shell_access::of(*of_.nodes).options().build,
                        fingerprint = fingerprint_of(build_);
    if (hosts_ && gate_.is_open() && fingerprint != 0 && history.add(build, fingerprint))
      rows.push_back({history_prefix + of_.options.node, row_value(history)});
    if (rows.empty()) return copy_removed_fields();
    ask(of_.store->engine(), catalog_change(std::move(rows)), longest_wait)
        .then([this, history](const result<store::written>& outcome) {
          if (outcome) history_ = history;
          else has_noted_build_ = false;
          copy_removed_fields();
        });
  }

  /// An actor reads that row from its own shard.
  void copy_removed_fields() {
    if (!copier_) return;
    copy_rows request;
    for (const auto& [id, types] : durable_registry::of(cell_->home()).all_types())
      if (types.state.own) request.keys.push_back(removed_fields_key(id));
    send(copier_, std::move(request));
  }

  /// Records the keys of one group, and continues until no group needs that.
  void record_keys() {
    if (unchecked_shards_ != 0) return;  // a group that seems empty may have records there
    const registered_entries& committed = durable_registry::of(cell_->home()).registered;
    for (const declared_type& type : build_.types) {
      const std::string& group = type.written.id;
      if (type.written.role != data_role::state || !build_.keys.contains(group)) continue;
      const recorded_keys own{build_.keys.at(group)};
      if (!should_record_keys(stored_, group, own.events,
                              committed.is_on_any_shard(type.written.identity())))
        continue;
      is_recording_keys_ = true;
      ask(of_.store->engine(), catalog_change({own.as_row(group)}), longest_wait)
          .then([this, group, own](const result<store::written>& outcome) {
            is_recording_keys_ = false;
            if (!outcome) return;
            stored_.keys[group].recorded = own;
            record_keys();
          });
      return;
    }
  }

  // ---- the scan of the whole store --------------------------------------------------------------

  void write_survey() {
    const auto proceed = [this](const result<store::written>& outcome) {
      survey_.on_written(outcome.has_value());
      if (!outcome) return void(send_after(catalog_survey::retry_delay, catalog_page_due{}));
      if (survey_.is_scanning()) return write_survey();
      catalog_.is_complete_ = survey_.is_complete();
      if (!stored_.is_complete) catalog_.compare_again();
    };
    ask(shards_.each[survey_.shard()], catalog_change(survey_.rows_to_write()), longest_wait)
        .then(proceed);
  }

  node_catalog& catalog_;
  coppice::node::implementation& of_;
  group_hosts* const hosts_;  ///< null: the node has no peers
  const store::shard_set shards_;
  const ref<copy_rows> copier_;
  std::vector<catalog_peer> peers_;
  std::set<std::uint64_t> disputed_;
  const tick started_at_ = cell_->now();
  /// Of each shard, after which this node has outdated its stamps.
  std::vector<std::uint64_t> rewinds_ = std::vector<std::uint64_t>(shards_.size());

  catalog_scan sample_ = catalog_scan::sample();
  bool is_sampling_ = false, is_sample_final_ = false, has_compared_ = false,
       has_noted_build_ = false, is_recording_keys_ = false;
  tick sampling_since_ = 0, compare_again_at_ = 0, retry_shards_at_ = 0;
  std::uint64_t sample_step_ = 0;
  std::uint32_t unchecked_shards_ = 0;  ///< one bit for each that the last sample has skipped
  build_description build_;
  stored_schemas stored_;
  std::vector<unreadable_entry> unreadable_;
  rollout_gate gate_;
  build_history history_;
  bool has_recalled_holds_ = false;
  bool is_accessing_holds_ = false;  ///< a read must not overlap a write, whose effect it may miss
  tick recall_at_ = 0, awaits_tree_since_ = started_at_;
  group_hold hold_ = group_hold::undecided;  ///< as last told to the groups

  catalog_survey survey_{of_.options.node, shards_.size()};
};

void node_catalog::start() {
  std::call_once(started_, [this] {
    if (of_.store->peers) set_verdict("the node is comparing its build with the stored data");
    tell_groups(of_.store->peers, group_hold::undecided);
    // `durable_registry::shards` would call this function again.
    const store::address whole = of_.store->engine();
    const auto& sharded = durable_registry::of(core_of(*of_.home)).sharded;
    ref<copy_rows> copier;
    if (sharded)
      copier = of_.home->spawn<row_copier>({.id = "coppice.catalog.copies"}, sharded->each);
    of_.home->spawn<monitor>({.id = "coppice.catalog"}, this,
                             sharded ? *sharded : store::shard_set{whole, whole, {whole}}, copier);
    start_row_sweeper(core_of(*of_.home));  // an earlier build may have left rows
  });
}

void node_catalog::set_verdict(std::string why_not) {
  const std::lock_guard lock{mutex_};
  why_not_ready_ = std::move(why_not);
  if (why_not_ready_.empty() && when_ready_) std::exchange(when_ready_, {})();
}

std::string node_catalog::why_not_ready() const {
  const std::lock_guard lock{mutex_};
  return why_not_ready_;
}

void node_catalog::when_ready(std::function<void()> then) {
  const std::lock_guard lock{mutex_};
  if (why_not_ready_.empty()) then();
  else when_ready_ = std::move(then);
}

std::vector<std::string> node_catalog::unreadable() const {
  const std::lock_guard lock{mutex_};
  return unreadable_;
}

}  // namespace coppice::detail
