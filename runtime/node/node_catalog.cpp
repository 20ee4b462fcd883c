// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/catalog/rollout_gate_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/row_sweeper_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/node/node_private.hpp>

#include <algorithm>
#include <optional>
#include <utility>

namespace coppice::detail {

struct catalog_poll_due {};
struct catalog_page_due {};

class node_catalog::monitor final : public actor<catalog_poll_due, catalog_page_due> {
 public:
  explicit monitor(node_catalog* catalog)
      : catalog_(*catalog), of_(catalog->of_), hosts_(of_.store->peers) {}

  void started() { send_after("poll", starting_poll, catalog_poll_due{}); }

  /// A failure of the check must not keep the service down.
  void stopping(const exit_reason& why) {
    if (why.what() == exit_reason::kind::crashed) catalog_.set_verdict({});
  }

  void on(const catalog_poll_due&) {
    const bool up = of_.tree_now() && of_.tree->up() && of_.store->is_open() &&
                    of_.store->why_not_ready().empty();
    if (of_.stopping) return;
    send_after("poll",
               !up               ? starting_poll
               : gate_.is_open() ? poll
                                 : held_poll,
               catalog_poll_due{});
    if (!up) return;
    follow_peers();
    if (!hosts_ || of_.options.accept_unreadable || catalog_.is_accepted_) gate_.open();
    if (has_compared_) decide();
    else if (gate_.is_open()) catalog_.set_verdict({});
    const bool is_due = !unreadable_.empty() && cell_->now() > compare_again_at_;
    if (!is_sampling_ && (catalog_.is_outdated_.exchange(false) || is_due)) begin_sample();
  }

  void on(const catalog_page_due&) {
    if (!needs_survey()) {
      is_surveying_ = false;
      return;
    }
    auto question = survey_.question();
    if (!question) return end_survey();
    ask(of_.store->engine(), std::move(*question), longest_wait)
        .then([this, since = cell_->now()](const result<store::record>& page) {
          if (page) survey_.take(*page);
          // The scan takes about a fifth of the store's time.
          const milliseconds rest{4 * (cell_->now() - since + 1)};
          send_after(page ? std::min(rest, poll) : poll, catalog_page_due{});
        });
  }

 private:
  using phase = catalog_announcement::phase;
  static constexpr milliseconds starting_poll{10}, held_poll{100}, poll{1'000};
  static constexpr tick compare_again_ms = 30'000;
  static constexpr std::size_t max_unreadable = 100;
  static constexpr const char* history_prefix = "k/%builds/";  // no escaped id contains "%b"

  bool has_peer(phase in, bool has_lower_name = false) const {
    return std::ranges::any_of(peers_, [&](const catalog_peer& p) {
      return p.said.now == in && (!has_lower_name || p.name < of_.options.node);
    });
  }

  /// An earlier release leaves no trace in the store. So the catalog is known to be complete only
  /// after a scan, and while nodes that have not met one since keep running.
  void follow_peers() {
    if (!hosts_) return;
    peers_ = hosts_->catalog_peers();
    has_earlier_release_ = hosts_->has_met_earlier_release() || has_peer(phase::earlier_release);
    if (has_earlier_release_) catalog_.is_complete_ = is_survey_valid_ = false;
    else if (has_peer(phase::complete) && !catalog_.is_complete_.exchange(true))
      catalog_.compare_again();
    // A peer that is held back needs to know whether this node can read those entries.
    std::set<std::uint64_t> disputed;
    for (const catalog_peer& p : peers_)
      disputed.insert(p.said.unreadable.begin(), p.said.unreadable.end());
    if (std::exchange(disputed_, disputed) != disputed) catalog_.compare_again();
  }

  // ---- the sample -------------------------------------------------------------------------------

  template <class F>
  void read_for_sample(store::look question, F take) {
    ask(of_.store->engine(), std::move(question), longest_wait)
        .then([this, take](const result<store::record>& page) {
          if (page) {
            take(*page);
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
    constexpr std::uint32_t max_nodes = 10'000;
    is_sampling_ = true;
    sampling_since_ = cell_->now();
    sample_ = catalog_scan::sample();
    is_sample_final_ = catalog_.is_complete_ || has_surveyed_;
    build_ = describe_build(cell_->home());
    if (!hosts_ || has_compared_) return continue_sample();
    read_for_sample({{}, max_nodes, history_prefix, end_of_prefix(history_prefix)},
                    [this](const store::record& found) {
                      for (const store::piece& row : found.rows) {
                        build_history history;
                        read_value(row.value, history);
                        if (history.has_fingerprint(fingerprint_of(build_))) {
                          gate_.open();
                          catalog_.set_verdict({});
                        }
                        if (row.key == history_prefix + of_.options.node) history_ = history;
                      }
                    });
  }

  void continue_sample() {
    if (!sample_.question()) sample_.look_for_dropped_events(build_);
    if (auto question = sample_.question())
      return read_for_sample(std::move(*question),
                             [this](const store::record& page) { sample_.take(page); });
    is_sampling_ = false;
    stored_ = sample_.census().summary();
    stored_.is_complete = stored_.is_complete || is_sample_final_;
    compare();
    decide();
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
    const std::string why_not =
        gate_.decide(unreadable_, stored_.is_complete, peers_, cell_->now());
    if (why_not.empty() && !has_noted_build_) note_build();
    if (needs_survey() && !std::exchange(is_surveying_, true)) {
      survey_ = catalog_scan::everything();
      is_survey_valid_ = !has_earlier_release_;
      send_after(poll, catalog_page_due{});
    }
    catalog_announcement own{catalog_.is_complete_ ? phase::complete
                             : is_surveying_       ? phase::scanning
                                                   : phase::unknown};
    for (const unreadable_entry& entry : unreadable_) own.unreadable.push_back(entry.identity);
    if (hosts_) hosts_->announce_catalog(std::move(own));
    if (!why_not.empty() && why_not != catalog_.why_not_ready())
      of_.log.remark(cluster_options::weight::warning, why_not);
    catalog_.set_verdict(why_not);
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
    if (rows.empty()) return;
    ask(of_.store->engine(), catalog_change(std::move(rows)), longest_wait)
        .then([this, history](const result<store::written>& outcome) {
          if (outcome) history_ = history;
          else has_noted_build_ = false;
        });
  }

  // ---- the scan of the whole store --------------------------------------------------------------

  bool needs_survey() const {
    return !catalog_.is_complete_ && !(has_surveyed_ && has_earlier_release_) &&
           !has_peer(phase::scanning, true) && !of_.stopping;
  }

  void end_survey() {
    const auto finish = [this](const result<store::written>& outcome) {
      if (!outcome) return void(send_after(poll, catalog_page_due{}));
      follow_peers();
      is_surveying_ = false;
      has_surveyed_ = true;
      if (is_survey_valid_) catalog_.is_complete_ = true;
      if (!stored_.is_complete) catalog_.compare_again();
    };
    std::vector<store::piece> rows = survey_.missing_rows();
    if (rows.empty()) return finish(store::written{});
    ask(of_.store->engine(), catalog_change(std::move(rows)), longest_wait).then(finish);
  }

  node_catalog& catalog_;
  coppice::node::implementation& of_;
  group_hosts* const hosts_;  ///< null: the node has no peers
  std::vector<catalog_peer> peers_;
  std::set<std::uint64_t> disputed_;
  bool has_earlier_release_ = false;

  catalog_scan sample_ = catalog_scan::sample();
  bool is_sampling_ = false, is_sample_final_ = false, has_compared_ = false,
       has_noted_build_ = false;
  tick sampling_since_ = 0, compare_again_at_ = 0;
  build_description build_;
  stored_schemas stored_;
  std::vector<unreadable_entry> unreadable_;
  rollout_gate gate_;
  build_history history_;

  catalog_scan survey_ = catalog_scan::everything();
  bool is_surveying_ = false, is_survey_valid_ = false, has_surveyed_ = false;
};

void node_catalog::start() {
  std::call_once(started_, [this] {
    if (of_.store->peers) set_verdict("the node is comparing its build with the stored data");
    of_.home->spawn<monitor>({.id = "coppice.catalog"}, this);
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
