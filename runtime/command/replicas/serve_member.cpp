// SPDX-License-Identifier: BSD-3-Clause
// `coppice store serve --member`: the shell around `next_join_step`, and the supervisor of one
// etcd.
#include <coppice/runtime/command/replicas/replicas.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/pinned_path_private.hpp>
#include <coppice/runtime/command/replicas/child_program_private.hpp>
#include <coppice/runtime/command/replicas/etcd_log_private.hpp>
#include <coppice/runtime/command/replicas/join_rules_private.hpp>
#include <coppice/runtime/command/replicas/member_ports_private.hpp>
#include <coppice/runtime/command/replicas/store_member_private.hpp>
#include <coppice/runtime/node/service_manager_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <ostream>
#include <random>
#include <utility>

namespace coppice::command {

namespace {

/// Functions throw `bad_result`; its code is `stopped` after a signal.
class member_supervisor {
 public:
  member_supervisor(const cluster_config& config, store_member own, const terminal& to)
      : config_(config), own_(std::move(own)), to_(to) {
    sigemptyset(&stop_signals_);
    for (const int number : {SIGTERM, SIGINT}) sigaddset(&stop_signals_, number);
    ::pthread_sigmask(SIG_BLOCK, &stop_signals_, nullptr);
  }

  [[noreturn]] void run(const std::string& config_path);

 private:
  using marker = store_member::marker;
  static constexpr int polls_per_second = 10;

  void take_lock();
  [[noreturn]] void run_etcd();
  /// Returns when etcd has been started.
  void enter_store();
  join_facts gather_facts(std::string& leader) const;
  /// The id of another member that is a learner and does not answer; 0 if there is none.
  std::uint64_t silent_learner(const join_facts& facts) const;
  bool was_removed_as_learner() const;
  void ask_for_promotion(std::uint64_t id);
  bool is_alone() const;
  void take_snapshot();
  std::string greeting() const {
    return to_text(store::membership{config_.cluster.name, addresses_});
  }
  void record(const std::string& servers_id) const;
  void start_etcd(const std::vector<std::string>& flags, const store::member_list& members = {});
  /// Returns when an operator has asked for a recovery.
  void watch_etcd(bool is_recovering);
  void check_etcd_runs();
  void await_next_poll();
  void say(const std::string& text) {
    if (std::exchange(said_, text) != text)
      to_.out << "member " << own_.number() << ' ' << text << std::endl;
  }
  void warn(const std::string& text) {
    if (!text.empty() && std::exchange(warned_, text) != text)
      to_.err << "warning: " << text << std::endl;
  }

  const cluster_config& config_;
  const store_member own_;
  const terminal& to_;
  const service_manager systemd_;
  const store::member_api& api_ = member_api_of(config_);
  const store::server_options with_ = own_.credentials();
  const std::vector<std::string> addresses_ = store::servers_in(with_.url).all;
  sigset_t stop_signals_{};
  unique_fd lock_;
  std::optional<child_program> etcd_;
  etcd_release release_{""};  ///< of `etcd_`
  std::string said_, warned_;
  std::string servers_id_;  ///< outlasts the loss of the whole directory; empty: it is not known
  int backoff_polls_ = 1;
};

void member_supervisor::run(const std::string& config_path) {
  // Once this process holds the lock, a copied directory looks like the original.
  const std::vector<std::string> warnings = own_.warnings();
  take_lock();
  own_.check_can_start(config_path).value();
  for (const std::string& text : warnings) warn(text);
  // A new supervisor would read the cluster file, which may be in the middle of an edit.
  for (;; backoff_polls_ = std::min(2 * backoff_polls_, 10 * polls_per_second)) {
    try {
      run_etcd();
    } catch (const bad_result& ended) {
      if (ended.error().code() == errc::stopped) throw;
      say("starts again: " + sentence(ended.error()));
    }
    etcd_.reset();
    for (int poll = 0; poll < backoff_polls_; ++poll) await_next_poll();
  }
}

void member_supervisor::run_etcd() {
  if (!own_.is_running()) take_lock();  // its file was deleted
  own_.clear(marker::recover);  // the other members may have returned since
  // Without data, `existing` makes etcd fail instead of founding a store.
  if (own_.has_data() && !was_removed_as_learner())
    start_etcd({"--initial-cluster-state=existing"});
  else enter_store();
  for (watch_etcd(false);; watch_etcd(true)) {
    say("continues as the only member");
    take_snapshot();
    if (!is_alone())
      throw bad_result{error{errc::failed, "another member has returned, so it is not recovered"}};
    start_etcd({"--initial-cluster-state=existing", "--force-new-cluster"});
  }
}

bool member_supervisor::is_alone() const {
  return std::ranges::none_of(addresses_, [this](const std::string& other) {
    return other != own_.address() && api_.list(with_, other);
  });
}

/// `--force-new-cluster` cuts the log at the commit index on the disk, but keeps the database,
/// which is ahead of that index after a kill. Members that replayed such a log would lack commits.
/// If the log begins with a snapshot, they are sent the database instead. Leaves etcd stopped.
void member_supervisor::take_snapshot() {
  etcd_->stop(std::chrono::seconds{2});
  start_etcd({"--initial-cluster-state=existing", "--snapshot-count=1"});
  const bool is_optional = release_.keeps_applied_entries();
  const auto deadline =
      std::chrono::steady_clock::now() + std::chrono::seconds{is_optional ? 20 : 50};
  while (!read_etcd_log(own_.data_directory()).has_current_snapshot()) {
    await_next_poll();
    check_etcd_runs();
    if (std::chrono::steady_clock::now() < deadline) continue;
    if (!is_optional)
      throw bad_result{error{errc::failed, "etcd has taken no snapshot, so it is not recovered"}};
    warn("etcd has taken no snapshot; the recovery continues without one");
    break;
  }
  etcd_->stop(std::chrono::seconds{2});
  etcd_.reset();
}

/// The data may well be intact: etcd also exits on an unknown flag, or after a skipped release.
void member_supervisor::check_etcd_runs() {
  const auto end = etcd_->end();
  if (!end) return;
  throw bad_result{error{
      errc::failed, end->signal != 0
                        ? "etcd was " + to_string(*end)
                        : release_.name() + " has exited with code " + std::to_string(end->code) +
                              "; if that repeats, read its output above, and \"etcd "
                              "keeps exiting\" in docs/operating/replicas.md"}};
}

void member_supervisor::await_next_poll() {
  const timespec interval{0, 1'000'000'000 / polls_per_second};
  if (::sigtimedwait(&stop_signals_, nullptr, &interval) < 0) return;
  systemd_.stopping();
  if (etcd_) etcd_->stop(std::chrono::seconds{2});  // a leader hands over first
  throw bad_result{error{errc::stopped}};
}

/// The etcd of a supervisor that was killed may still be exiting.
void member_supervisor::take_lock() {
  for (int poll = 0; poll < 3 * polls_per_second && own_.is_running(); ++poll) await_next_poll();
  lock_ = std::move(own_.lock().value());
}

join_facts member_supervisor::gather_facts(std::string& leader) const {
  join_facts facts{.cluster = config_.cluster.name,
                   .number = own_.number(),
                   .peer_address = store::peer_address_of(own_.address()),
                   .may_move = !config_.store.members.empty(),
                   .recorded_id = servers_id_,
                   .has_asked_to_join = own_.has(marker::joining)};
  if (const auto known = store::read_membership(config_.store);
      known || known.error().code() != errc::not_found)
    facts.recorded_id = known.value().servers_id;
  facts.are_others_new = facts.recorded_id.empty();
  for (const store::member_status& other : store::survey_members(api_, with_)) {
    if (other.address == own_.address()) continue;
    if (other.serves()) ++facts.others_serving;
    const bool leads = other.is == store::member_status::role::leader;
    if (facts.list && !leads) continue;
    if (auto list = api_.list(with_, other.address)) {
      facts.list = std::move(*list);
      facts.is_from_leader = leads;
      leader = other.address;
    }
    facts.are_others_new = facts.are_others_new && !facts.list &&
                           is_greeted_at(store::peer_address_of(other.address), greeting());
  }
  return facts;
}

std::uint64_t member_supervisor::silent_learner(const join_facts& facts) const {
  if (!facts.list) return 0;
  for (const store::member_list::entry& each : facts.list->all)
    if (each.is_learner && std::ranges::none_of(addresses_, [&](const std::string& at) {
          return store::peer_address_of(at) == each.peer_address && api_.list(with_, at);
        }))
      return each.id;
  return 0;
}

/// etcd never admits the id in the data of a removed member again.
bool member_supervisor::was_removed_as_learner() const {
  if (!own_.has(marker::learner)) return false;
  std::string leader;
  const join_facts facts = gather_facts(leader);
  return facts.is_from_leader && facts.list->servers_id == facts.recorded_id &&
         std::ranges::none_of(facts.list->all, [&facts](const store::member_list::entry& each) {
           return each.peer_address == facts.peer_address;
         });
}

void member_supervisor::ask_for_promotion(std::uint64_t id) {
  for (const store::member_status& other : store::survey_members(api_, with_))
    if (other.is == store::member_status::role::leader)
      if (const auto done = api_.promote(with_, other.address, id); !done)
        say("waits to become a voter: " + sentence(done.error()));
}

void member_supervisor::enter_store() {
  using kind = join_step::kind;
  // What is left without a log cannot be started, but its database may help in a rescue.
  if (std::error_code failed; own_.has(marker::joining)) {
    std::filesystem::remove_all(own_.data_directory(), failed);
  } else if (std::filesystem::exists(own_.data_directory(), failed)) {
    std::filesystem::remove_all(own_.data_directory() + ".old", failed);
    std::filesystem::rename(own_.data_directory(), own_.data_directory() + ".old", failed);
  }
  std::jthread greeter;
  if (servers_id_.empty() && !store::read_membership(config_.store))
    greeter = greet_clients(
        std::move(bind_port(store::peer_address_of(own_.address())).value().socket), greeting());
  auto asked_at = std::chrono::steady_clock::now(), silent_since = asked_at;
  std::uint64_t silent = 0;
  for (std::string leader; !own_.has_data(); await_next_poll()) {
    join_facts facts = gather_facts(leader);
    if (!facts.has_asked_to_join) asked_at = std::chrono::steady_clock::now();
    facts.waited = std::chrono::steady_clock::now() - asked_at;
    if (const std::uint64_t id = silent_learner(facts); std::exchange(silent, id) != id || id == 0)
      silent_since = std::chrono::steady_clock::now();
    facts.learner_silence = std::chrono::steady_clock::now() - silent_since;
    const join_step next = next_join_step(facts);
    if (next.what == kind::refuse) throw bad_result{error{errc::failed, next.why}};
    if (next.what == kind::wait) {
      say(next.why);
      continue;
    }
    greeter = {};
    if (next.what == kind::bootstrap) {
      say(next.why);
      return start_etcd({"--initial-cluster-token=" + std::to_string(std::random_device{}())});
    }
    record(facts.list->servers_id);
    if (next.what == kind::add)
      for (const marker each : {marker::learner, marker::joining}) own_.set(each).value();
    const result<void> done = next.what == kind::add ? api_.add(with_, leader, facts.peer_address)
                              : next.what == kind::remove ? api_.remove(with_, leader, next.id)
                                                          : result<void>{};
    say(done ? next.why : "waits to change the membership: " + sentence(done.error()));
    if (next.what == kind::join)
      return start_etcd({"--initial-cluster-state=existing"}, *facts.list);
  }
  throw bad_result{error{errc::failed, "its data directory is back"}};
}

void member_supervisor::record(const std::string& servers_id) const {
  const store::membership now{servers_id, addresses_};
  if (const auto known = store::read_membership(config_.store); !known || *known != now)
    store::write_membership(config_.store, now).value();
}

void member_supervisor::start_etcd(const std::vector<std::string>& flags,
                                   const store::member_list& members) {
  etcd_.reset();
  std::vector<std::pair<std::string, std::string>> initial;
  for (const store::member_list::entry& each : members.all)
    initial.emplace_back(each.name.empty() ? std::to_string(each.id) : each.name,
                         each.peer_address);
  release_ = installed_etcd();  // it may have been upgraded since the last start
  warn(release_.warning());
  own_.copy_revocation_list().value();
  std::vector<std::string> words = own_.etcd_command(release_, initial).value();
  words.insert(words.end(), flags.begin(), flags.end());
  etcd_.emplace(std::move(words), etcd_environment(), lock_.get());
  store_member::publish_process(lock_, etcd_->id());
}

void member_supervisor::watch_etcd(bool is_recovering) {
  // The peer port answers whatever the disk does, but only after the log has been read.
  constexpr std::chrono::seconds max_silence{10}, max_silence_at_start{300}, longest_probe{2};
  std::chrono::steady_clock::duration silence{};
  auto probed_at = std::chrono::steady_clock::now();
  bool had_data = false, has_answered = false, has_served = false;
  for (int poll = 0;; poll = (poll + 1) % polls_per_second) {
    await_next_poll();
    check_etcd_runs();
    // etcd would go on acknowledging writes to its deleted files.
    if (std::exchange(had_data, own_.has_data()) && !had_data)
      throw bad_result{error{errc::failed, own_.data_directory() + " was deleted"}};
    if (had_data) own_.clear(marker::joining);
    if (!is_recovering && own_.has(marker::recover)) {
      // The request may be old, and another member may have returned since.
      if (is_alone()) return;
      own_.clear(marker::recover);
    }
    if (poll != 0 && has_served) continue;

    if (const auto copied = own_.copy_revocation_list(); !copied)
      warn("etcd keeps its previous revocation list: " + sentence(copied.error()));
    const auto list = api_.list(with_, own_.address());
    const auto now = std::chrono::steady_clock::now();
    silence += std::min<decltype(silence)>(now - std::exchange(probed_at, now), longest_probe);
    if (!list && silence >= (has_answered || !had_data ? max_silence : max_silence_at_start))
      throw bad_result{error{errc::failed, "etcd does not answer: " + sentence(list.error())}};
    if (!list) continue;
    has_answered = true;
    silence = {};
    servers_id_ = list->servers_id;
    if (!store::read_membership(config_.store)) record(list->servers_id);
    if (has_served) continue;
    const store::member_status status = api_.status(with_, own_.address());
    if (status.is == store::member_status::role::learner) ask_for_promotion(status.id);
    if (!status.serves()) continue;
    has_served = true;
    own_.clear(marker::learner);
    backoff_polls_ = 1;
    if (std::exchange(is_recovering, false)) own_.clear(marker::recover);
    systemd_.ready("serving");
    say("serves at " + own_.address() + ", with its data in " + own_.data_directory());
  }
}

}  // namespace

int serve_member(const cluster_config& config, const std::string& config_path, std::size_t number,
                 const terminal& to) try {
  // After a symbolic link has moved, the data must not seem deleted.
  cluster_config pinned = config;
  pinned.store.directory = pinned_path(config.store.directory);
  member_supervisor{pinned, member_numbered(pinned, number).value(), to}.run(config_path);
} catch (const bad_result& ended) {
  if (ended.error().code() == errc::stopped) return 0;
  to.err << "store member: " << sentence(ended.error()) << std::endl;
  return ended.error().code() == errc::invalid ? exit_usage : exit_failed;
}

}  // namespace coppice::command
