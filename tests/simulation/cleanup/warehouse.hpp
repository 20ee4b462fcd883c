// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "client.hpp"
#include "topology/faults.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/queue/topic/topic_admin_private.hpp>

namespace cleanup {

/// One seed's run: under constant load, the service is rolled back to its old build on some nodes,
/// suffers the plan's faults, and is upgraded again.
class warehouse {
 public:
  warehouse(const plan& p, bool verbose)
      : plan_(p),
        nodes_{p,
               {.build = [this](testing::simulated_node& n, children& tree) { build(n, tree); },
                .on_end = [this](std::size_t machine) { processes_[machine] = {}; },
                .send_burst = [](milliseconds) {}},
               verbose} {
    seen_.checker = &nodes_.deletions;
    nodes_.deletions.on_change = [this](const store::change& c) { shelves_.on_change(c); };
    deletion_model& model = nodes_.deletions.model;
    model.journals["shelves/log"] = {.max_entries = log_entries};
    model.journals["shelves/recent"] = {.max_age = recent_age};
    model.was_handled = [this](std::string_view queue, std::string_view fields) {
      return seen_.handled.contains({std::string{queue}, packed_value::of(fields)[0].number});
    };
  }
  ~warehouse() { nodes_.deletions.on_change = nullptr; }
  warehouse(const warehouse&) = delete;
  warehouse& operator=(const warehouse&) = delete;

  /// Ends early after a finding.
  const deletion_checker& play() {
    for (const auto phase : {&warehouse::start, &warehouse::roll_back, &warehouse::upgrade,
                             &warehouse::unsubscribe, &warehouse::drain})
      if (nodes_.deletions.findings.empty()) (this->*phase)();
    return nodes_.deletions;
  }

 private:
  struct process {
    client::address user;
    ref<edit> shelves;
    ref<job> news, alerts;
    ref<find_keys> by_colour;  ///< empty in the old build
  };

  // ---- phases -----------------------------------------------------------------------------------

  void start() {
    if (!nodes_.start_all()) nodes_.deletions.report("the nodes do not start");
    run_.after(0ms, [this] { send_next(); });
    run_.advance(4s);
  }

  void roll_back() {
    plant_leftovers();
    for (std::size_t node = 0; node < plan_.nodes; ++node)
      if (node == 0 || run_.any(3) == 0) deploy(node, false);
    run_.advance(1s);
    topology::fault_injector{nodes_}.play();
    nodes_.start_all();
    if (!plan_.has_quiet_period) return;
    is_quiet_ = true;
    run_.advance(14s);
    is_quiet_ = false;
  }

  void upgrade() {
    for (std::size_t node = 0; node < plan_.nodes; ++node)
      if (!is_new_[node]) deploy(node, true);
    is_upgraded_ = true;
    // Where other processes can write, a node waits for 10 s before it fills an index.
    run_.advance(plan_.nodes > 1 || plan_.shards > 1 ? 15s : 5s);
  }

  /// The new build has dropped `audit`, and has moved `archive` to another topic.
  void unsubscribe() {
    nodes_.ask_queue(0, "archive", detail::queue_call::verb::pause);
    const auto after_latency = [this](auto reply) {
      run_.advance(2ms);
      return reply;
    };
    detail::topic_admin admin{
        {[&](const store::look& l) { return after_latency(records_.read(l)); },
         [&](const store::change& c) { return after_latency(records_.write(c)); },
         [this] { return std::chrono::duration_cast<milliseconds>(run_.now()); }},
        planted_fault::rules()};
    nodes_.deletions.model.removed_subscriptions = {"news/audit", "news/archive"};
    nodes_.deletions.model.discarded_queues = {"audit"};
    std::set<std::string> left{"audit", "archive"};
    for (int step = 0; step < 20 && !left.empty(); ++step, run_.advance(500ms))
      std::erase_if(left, [&](const std::string& queue) {
        const auto progress = admin.remove({"news", queue}, queue == "archive");
        return progress ? progress->is_done : progress.error().code() == errc::not_found;
      });
    if (!left.empty()) nodes_.deletions.report("a subscription is not removed");
  }

  /// Jobs that delete nothing would pass every other check.
  void drain() {
    is_quiet_ = true;
    if (plan_.is_one_clock_ahead) return;  // its rows expire days later
    for (int step = 0; step < 60 && !shelves_.leftover().empty(); ++step) run_.advance(500ms);
    if (const std::string row = shelves_.leftover(); !row.empty())
      nodes_.deletions.report("the row " + row + " is never deleted");
  }

  /// The origin and the position of a message that release 0.2 has removed, and a damaged outbox
  /// row.
  void plant_leftovers() {
    const std::string partition = "q/jobs/" + std::to_string(run_.any(32));
    records_.write({partition + "/o/0000000010000000", 0, "\x92\x01\x01"});
    records_.write({partition + "/p/0000000010000001", 0, "\x93\xa1s\x01\x01"});
    records_.write({"o/jobs/00/0000000000000001/000001/shelves/0", 0, "damaged"});
  }

  void deploy(std::size_t node, bool is_new) {
    run_.shut_down(node);
    for (int step = 0; step < 1'200 && run_[node].running(); ++step) run_.advance(50ms);
    is_new_[node] = is_new;
    nodes_.start_all();
  }

  // ---- the service ------------------------------------------------------------------------------

  static queue_options queue_named(std::string id) {
    return {.id = std::move(id), .retry = {20ms, 100ms, 2}};
  }
  queue_options jobs_queue() const {
    queue_options spec = queue_named("jobs");
    spec.time_to_live = plan_.seed % 2 == 0 ? 2s : 20s;  // so that messages expire
    return spec;
  }

  void build(testing::simulated_node& n, children& tree) {
    process& here = processes_[n.index()];
    if (!here.user)
      here.user = n.system().spawn<client>({.id = "client"}, &seen_, &shelves_,
                                           detail::start_record_editor(n.system()),
                                           n.system().spawn<queue_office>({.id = "queues"}));
    const auto worker_for = [&](const std::string& queue) {
      return tree.add<worker>(queue + "-worker", &seen_, queue);
    };
    tree.queue(jobs_queue(), ref<job>{worker_for("jobs")});
    here.news = tree.topic<job>("news");
    here.alerts = tree.topic<job>("alerts");
    const group_options spec{.id = "shelves",
                             .passivate_after = 500ms,
                             .inbox = {.retry = {20ms, 100ms, 2}},
                             .idempotency_ttl = 1s};
    if (is_new_[n.index() % plan_.nodes]) {
      const auto all = tree.keyed<new_shelf>(spec, &seen_);
      here.shelves = all;
      here.by_colour =
          tree.index<new_shelf, &shelf_v2::colour>({.id = "by-colour", .since_version = 1}, all);
      tree.subscribe(queue_named("archive"), here.alerts, worker_for("archive"));
    } else {
      here.shelves = tree.keyed<old_shelf>(spec, &seen_);
      tree.subscribe(queue_named("archive"), here.news, worker_for("archive"));
      tree.subscribe(queue_named("audit"), here.news, worker_for("audit"));
    }
  }

  // ---- the load ---------------------------------------------------------------------------------

  void send_next() {
    run_.after(plan_.request_interval, [this] { send_next(); });
    run_.run_on(nodes_.any_machine(), [this](testing::simulated_node& n) {
      const process& here = processes_[n.index()];
      if (here.by_colour && run_.any(4) == 0)
        n.run().send(here.user, query_index{here.by_colour, static_cast<int>(run_.any(colours))});
      if (is_quiet_) return;
      n.run().send(here.user, send_edit{here.shelves, any_edit()});
      if (run_.any(8) == 0) operate(n, here);
    });
  }

  /// Keys such as `1`, `1-` and `10` have another order among records than among rows.
  std::string any_shelf() {
    const std::uint64_t number = run_.any(plan_.keys);
    return std::to_string(number / 2) + (number % 2 == 0 ? "" : "-");
  }

  store::table& any_shard() {
    return nodes_.store.records_of_shard(plan_.shards > 1 ? run_.any(plan_.shards) : 0);
  }

  edit any_edit() {
    using enum action;
    constexpr std::array actions{append,
                                 append,
                                 append,
                                 fill_slot,
                                 fill_slot,
                                 clear_slot,
                                 paint,
                                 paint,
                                 paint,
                                 erase,
                                 erase_and_create,
                                 remind_once,
                                 remind_often,
                                 cancel_reminders,
                                 touch_neighbour,
                                 start_jobs,
                                 inspect};
    edit e{any_shelf(), actions.at(run_.any(actions.size())),
           static_cast<std::uint32_t>(run_.any(1'000'000))};
    if (run_.any(4) == 0) e.request = std::to_string(run_.any(20));
    return e;
  }

  void operate(testing::simulated_node& n, const process& here) {
    constexpr std::array ids{"shelves", "shelves", "shelves/slots", "shelves/log",
                             "shelves/by-colour"};
    switch (run_.any(8)) {
      case 0: return n.run().send(here.user, erase_shelf{any_shelf()});
      case 1: return n.run().send(here.user, publish{here.news});
      case 2: return n.run().send(here.user, publish{here.alerts});
      case 3: return treat_dead_letter(n, here);
      case 4: return refill_index();
      default:
        if (here.by_colour)
          n.run().send(here.user, migrate{ids.at(run_.any(ids.size())), is_upgraded_});
    }
  }

  /// Retries or drops the first dead letter of a random partition of `jobs`, or of the next one.
  void treat_dead_letter(testing::simulated_node& n, const process& here) {
    const auto& all = any_shard().all();
    for (auto at = all.lower_bound("q/jobs/" + std::to_string(run_.any(32)));
         at != all.end() && at->first.starts_with("q/jobs/"); ++at) {
      const std::string& key = at->first;
      const std::size_t kind_at = key.find("/d/");
      if (kind_at == std::string::npos) continue;
      const auto partition = static_cast<std::uint32_t>(std::stoul(key.substr(7)));
      const std::uint64_t number = std::stoull(key.substr(kind_at + 3), nullptr, 16);
      using verb = detail::queue_call::verb;
      const verb what = run_.any(2) == 0 ? verb::retry : verb::drop;
      if (what == verb::drop) nodes_.deletions.model.dropped_letters.insert(key);
      return n.run().send(here.user,
                          queue_question{"jobs", what, detail::letter_number(number, partition)});
    }
  }

  /// Sets a complete index back to `unfilled`, as a node does that cannot trust it. Some
  /// shelves get a second row, as if release 0.3 had changed their colours.
  void refill_index() {
    store::table& records = any_shard();
    const std::string prefix = "k/%indexes/shelves/status/";
    const auto status = records.all().lower_bound(prefix);
    if (status == records.all().end() || !status->first.starts_with(prefix)) return;
    store::change reset{status->first, status->second.version, status->second.value};
    if (std::exchange(reset.value.at(1), '\0') != '\2') return;
    for (store::piece& row : records.read({{}, UINT32_MAX, "n/", "n0"}).rows) {
      row.key.at(row.key.size() - row.value.size() - 1) = static_cast<char>(run_.any(colours));
      if (run_.any(2) == 0) reset.pieces.push_back(std::move(row));
    }
    records.write(reset);
  }

  const plan& plan_;
  history seen_;
  std::vector<process> processes_{2 * plan_.nodes};  ///< by machine
  std::vector<bool> is_new_ = std::vector<bool>(plan_.nodes, true);  ///< by node
  bool is_quiet_ = false, is_upgraded_ = false;
  topology::service nodes_;
  testing::simulation& run_ = nodes_.run;
  const whole_store records_{nodes_.store};
  shelf_model shelves_{records_, seen_};
};

}  // namespace cleanup
