// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/batcher_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/store/commit_marker_private.hpp>
#include <coppice/runtime/store/late_change_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <sched.h>

#include <algorithm>
#include <thread>

namespace coppice::store {

using namespace std::chrono_literals;

namespace {

using clock = std::chrono::steady_clock;

/// Short, because no other process should have the file open.
constexpr auto reopen_wait = 100ms;

/// Defers waking the recipients of replies until this scope ends.
class wake_scope {
 public:
  explicit wake_scope(detail::delivery& answers) : answers_(answers) { answers_.begin(); }
  wake_scope(const wake_scope&) = delete;
  wake_scope& operator=(const wake_scope&) = delete;
  ~wake_scope() { answers_.end(false); }

 private:
  detail::delivery& answers_;
};

/// A batch for a server cannot write a key twice, so each of a node's first commits would need a
/// batch of its own.
void drop_catalog_rows(const change& committed, std::span<change> waiting) {
  for (const piece& row : committed.pieces) {
    if (!row.key.starts_with(catalog_root)) continue;
    for (change& next : waiting)
      std::erase_if(next.pieces,
                    [&row](const piece& x) { return x.key == row.key && x.value == row.value; });
  }
}

/// Whether the database works, and has refused a batch because of one of its requests.
bool is_caused_by_request(const error& why) {
  return why.code() == errc::invalid || why.code() == errc::later;
}

}  // namespace

batcher::batcher(opener open, std::shared_ptr<health> state)
    : open_(std::move(open)),
      health_(std::move(state)),
      rewinds_(detail::context_of(*cell_).node, random_process_id()),
      commit_timer_(cell_->home().metrics, "commit"),
      read_timer_(cell_->home().metrics, "read") {}

batcher::batcher(std::shared_ptr<sqlite_file> file, std::shared_ptr<health> state)
    : batcher(
          [path = file->path(),
           id = file->id()](const std::stop_token&) -> result<std::unique_ptr<database>> {
            auto again = sqlite_file::open(path, reopen_wait, id);
            if (!again) return error{errc::stopped, again.error().why()->what};
            static_cast<void>(
                (*again)->serve_backups());  // the first attempt has reported a failure
            return std::unique_ptr<database>{std::move(*again)};
          },
          std::move(state)) {
  is_file_ = true;
  all_ = std::move(file);
}

void batcher::started() {
  answers_.emplace(cell_->home());
  send_every(probe_interval, probe_due{});
  work();  // immediately, to obtain the first request id
}

void batcher::gather() {
  if (changes_.size() + looks_.size() == 1) send(self(), work_now{});
}

void batcher::on(change c, reply_slot<written> slot) {
  commit_timer_.arrived(arrival_time());
  c.seen = rewinds_.to_store(c.seen);
  changes_.push_back(std::move(c));
  written_.push_back(std::move(slot));
  if (changes_.size() == max_batch_size) work();
  else gather();
}

void batcher::on(look l, reply_slot<record> slot) {
  read_timer_.arrived(arrival_time());
  looks_.push_back(std::move(l));
  read_.push_back(std::move(slot));
  gather();
}

/// Called after a blocking call. Messages carry no timestamp, so those that reached the mailbox
/// during the call are assumed to have arrived halfway through it. Returns the current time.
clock::time_point batcher::note_blocked(clock::time_point since) {
  const auto now = clock::now();
  if (const std::size_t depth = cell_->depth(); depth > in_mailbox_.size())
    in_mailbox_.add(since + (now - since) / 2, depth - in_mailbox_.size());
  return now;
}

/// When the request that is being handled reached the mailbox.
clock::time_point batcher::arrival_time() {
  return in_mailbox_.size() > 0 ? in_mailbox_.take(1).at : clock::now();
}

void batcher::on(const work_now&) {
  in_mailbox_.keep_newest(cell_->depth());
  if (const auto left = group_commit_.time_to_pause(changes_.size() + looks_.size(), clock::now());
      left > 0s && all_ && all_->has_costly_commits()) {
    std::this_thread::sleep_for(left);  // it has its own thread, and timers count milliseconds
    return send(self(), work_now{});
  }
  if (looks_.empty() && group_commit_.time_to_wait(changes_.size(), clock::now()) > 0s) {
    ::sched_yield();
    return send(self(), work_now{});
  }
  work();
}

void batcher::on(const probe_due&) {
  in_mailbox_.keep_newest(cell_->depth());  // expired requests leave without reaching a handler
  rewinds_.request_check();  // a proxy can hide that the servers were replaced
  if (changes_.empty() && looks_.empty()) send(self(), look{probe_key});
}

/// Writes before it reads, so that a read sees all earlier changes.
void batcher::work() {
  const auto since = clock::now();
  const auto ready = open();
  note_blocked(since);
  if (!ready && handle_failure(ready.error())) return send_later(since);
  if (!health_->is_admitted()) {
    send_after("again", admission_poll, work_now{});
    return;
  }
  std::uint64_t none = 0;  // request ids keep increasing across restarts
  detail::context_of(*cell_).last_request_id.compare_exchange_strong(
      none, first_number_ << calls_per_number);
  if (!write() || !read() || !retry_locked()) return send_later(since);
  if (const auto now = clock::now(); all_ && sweeper_.run(*all_, now, clock::now))
    note_blocked(now);
  if (sweeper_.is_deleting()) send_after("sweep", database::shrink_interval, work_now{});
  if (const auto now = clock::now(); all_ && all_->shrink()) {
    note_blocked(now);
    send_after("shrink", database::shrink_interval, work_now{});
  }
}

/// Callers that time out and ask again would otherwise fill the memory during a long outage.
void batcher::drop_late_reads() {
  const detail::tick now = cell_->home().clock.read();
  std::size_t kept = 0;
  for (std::size_t i = 0; i < looks_.size(); ++i) {
    if (is_late(read_[i], now)) {
      read_[i].answer(error{errc::timeout, "the store has not answered before the deadline"});
    } else if (kept++ != i) {
      looks_[kept - 1] = std::move(looks_[i]);
      read_[kept - 1] = std::move(read_[i]);
    }
  }
  if (kept == looks_.size()) return;
  read_with_write_.clear();
  read_timer_.answered(looks_.size() - kept, clock::now());
  looks_.resize(kept);
  read_.erase(read_.begin() + static_cast<std::ptrdiff_t>(kept), read_.end());
}

/// The duration of the failed attempt counts towards the backoff, so a node that has waited for a
/// former primary turns to its successor at once.
void batcher::send_later(clock::time_point attempted_at) {
  drop_late_reads();
  const auto spent = std::chrono::floor<std::chrono::milliseconds>(clock::now() - attempted_at);
  send_after("again", std::max(pause_ - spent, first_pause), work_now{});
  pause_ = std::min(2 * pause_, longest_pause);
}

/// Opens the database if needed. After an error, reopening it determines what was written.
result<void> batcher::open() {
  if (!all_) {
    health_->await();
    auto again = open_(stop_token());
    if (!again) return again.error();
    all_ = std::move(*again);
  }
  all_->stop = stop_token();
  if (rewinds_.needs_check()) {
    health_->await();
    const auto marker = read_commit_marker(*all_, rewinds_);
    if (!marker) return marker.error();
    check_marker(*marker);
  }
  if (health_->has_connected()) return {};
  if (detail::context_of(*cell_).nodes > 1) {
    const auto number = all_->take_number();
    if (!number) return number.error();
    first_number_ = *number;
  }
  report_available();
  health_->connect(all_->id());
  return {};
}

void batcher::check_marker(const record& found) {
  const std::uint64_t lost = rewinds_.check(found);
  health_->report_commits(rewinds_.stored_number(), rewinds_.writer());
  if (lost == 0) return;
  for (change& c : changes_) rewind_detector::invalidate(c);
  locked_.remove_if([](locked_changes::entry& each) {
    rewind_detector::invalidate(each.what);
    return false;
  });
  health_->report_rewind(lost);
}

/// Called when the database has answered a request; a connection alone is not enough.
void batcher::report_available() {
  health_->report(availability::available);
  pause_ = first_pause;
}

/// Reports the error to `health_`. Returns whether to retry the request.
bool batcher::handle_failure(const error& why) {
  if (is_caused_by_request(why) && all_) return report_available(), false;
  const bool full = why.code() == errc::limit, transient = why.code() == errc::unreachable;
  if (!full) rewinds_.request_check();
  if (!full && !(transient && is_file_)) all_.reset();
  health_->report(full ? availability::full : availability::unreachable, why.why()->what);
  return full || transient || !health_->has_connected();
}

/// Writes up to `count` of the leading changes with a commit marker, and sets `count` to how many.
result<std::vector<written>> batcher::commit(std::size_t& count) {
  if (auto ready = open(); !ready) return ready.error();
  health_->await();
  const detail::tick now = cell_->home().clock.read();
  for (std::size_t i = 0; i < count; ++i) expire_if_late(changes_[i], written_[i], now);
  const auto leading = [this](std::size_t most) { return std::span{changes_}.first(most); };
  if (!rewinds_.should_mark(leading(count))) {
    count = all_->max_changes_per_write(leading(count));
    return write_leading(count);
  }
  changes_.insert(changes_.begin(), rewinds_.next_marker());
  const std::size_t fitting = all_->max_changes_per_write(leading(count + 1));
  count = std::max<std::size_t>(fitting - 1, 1);
  auto done = fitting > 1 ? write_leading(fitting) : write_marker_apart();
  if (done) {
    rewinds_.on_written(changes_.front(), done->front());
    health_->report_commits(rewinds_.stored_number(), rewinds_.writer());
    done->erase(done->begin());
  }
  changes_.erase(changes_.begin());
  return done;
}

/// The last write takes the waiting reads along, which saves them a round trip and a standby's
/// confirmation.
result<std::vector<written>> batcher::write_leading(std::size_t count) {
  const auto changes = std::span{changes_}.first(count);
  if (count < changes_.size() || looks_.empty() || !locked_.empty())
    return write_what_fits(*all_, changes);
  auto done = all_->write_and_read(changes, looks_);
  if (done) {
    read_with_write_ = std::move(done->records);
    return std::move(done->changes);
  }
  if (done.error().code() == errc::limit) return refuse_as_full(*all_, changes);
  return done.error();
}

/// For a change that leaves no room for the marker, which is in front of it. The marker is written
/// last, so that it survives only if the change does.
result<std::vector<written>> batcher::write_marker_apart() {
  auto large = write_what_fits(*all_, {&changes_[1], 1});
  if (!large) return large;
  auto both = write_what_fits(*all_, {changes_.data(), 1});
  if (both) both->push_back(large->front());
  return both;
}

bool batcher::write() {
  for (std::size_t most = changes_.size(); !changes_.empty();) {
    const auto since = clock::now();
    const auto is_free = [this](const change& c) { return !locked_.blocks(c); };
    const auto leading = std::span{changes_}.first(std::min(most, changes_.size()));
    auto count =
        static_cast<std::size_t>(std::ranges::find_if_not(leading, is_free) - leading.begin());
    if (count == 0) {
      locked_.add(take_leading());
      continue;
    }
    const auto done = commit(count);
    const auto returned = note_blocked(since);
    if (!done && handle_failure(done.error())) return false;
    if (!done && is_caused_by_request(done.error()) && count > 1) {
      most = count / 2;  // the error does not say which change has caused it
    } else if (!done && done.error().code() == errc::later) {
      locked_.add(take_leading());
    } else {
      commit_timer_.answered(count, returned);
      const std::size_t waiting = cell_->depth();  // before the answered callers send again
      answer_leading(count, done);
      group_commit_.on_commit(count, waiting, since, clock::now());
      most = std::max(most, 2 * count);
    }
  }
  return true;
}

/// Answers and removes the first `count` changes.
void batcher::answer_leading(std::size_t count, const result<std::vector<written>>& done) {
  if (done) report_available();
  if (done && std::any_of(done->begin(), done->end(), [](const written& w) { return w.full; }))
    health_->report(availability::full, "it refuses writes; free space or raise its quota");
  {
    const wake_scope all{*answers_};
    for (std::size_t i = 0; i < count; ++i) {
      reply_slot<written>& slot = written_[i];
      if (!done) slot.answer(done.error());
      else if ((*done)[i].full)
        slot.answer(error{errc::limit, "the store is full: free some space"});
      else slot.answer(written{rewinds_.to_caller((*done)[i].version)});
    }
  }
  for (std::size_t i = 0; done && i < count && count < changes_.size(); ++i)
    if ((*done)[i].version != 0) drop_catalog_rows(changes_[i], std::span{changes_}.subspan(count));
  changes_.erase(changes_.begin(), changes_.begin() + static_cast<std::ptrdiff_t>(count));
  written_.erase(written_.begin(), written_.begin() + static_cast<std::ptrdiff_t>(count));
}

/// Removes the first change unanswered. Its next attempt is due when its age has doubled.
locked_changes::entry batcher::take_leading() {
  const auto now = clock::now(), arrived = commit_timer_.withdraw();
  locked_changes::entry taken{
      std::move(changes_.front()), std::move(written_.front()), arrived,
      now + std::clamp<clock::duration>(now - arrived, first_pause, longest_pause)};
  changes_.erase(changes_.begin());
  written_.erase(written_.begin());
  return taken;
}

/// Attempts one change at most, so that new requests wait for no more than that. No other request
/// may be waiting for the database. Returns false if the database is unavailable.
bool batcher::retry_locked() {
  if (locked_.empty()) return true;
  const auto since = clock::now();
  bool is_available = true;
  const locked_changes::number next = locked_.next();
  if (locked_changes::entry& first = locked_.at(next); first.due <= since) {
    changes_.push_back(std::move(first.what));
    written_.push_back(std::move(first.slot));
    commit_timer_.arrived(first.arrived);
    std::size_t count = 1;
    const auto done = commit(count);
    const auto returned = note_blocked(since);
    is_available = done || !handle_failure(done.error());
    if (!done && (!is_available || done.error().code() == errc::later)) {
      first = take_leading();
    } else {
      commit_timer_.answered(count, returned);
      answer_leading(count, done);
      locked_.remove(next);
    }
  }
  // Callers that time out and ask again would otherwise fill the memory.
  locked_.remove_if([this, now = cell_->home().clock.read()](locked_changes::entry& each) {
    if (!is_late(each.slot, now)) return false;
    expire_if_late(each.what, each.slot, now);
    commit_timer_.arrived(each.arrived);
    commit_timer_.answered(1, clock::now());
    return true;
  });
  resume_blocked_reads();
  if (!locked_.empty()) {
    const auto left = locked_.at(locked_.next()).due - clock::now();
    send_after("locked", std::max(std::chrono::ceil<std::chrono::milliseconds>(left), 0ms),
               work_now{});
  }
  return is_available;
}

void batcher::set_blocked_reads_aside() {
  std::vector<look> looks = std::exchange(looks_, {});
  std::vector<reply_slot<record>> slots = std::exchange(read_, {});
  std::vector<clock::time_point> arrivals(looks.size());
  std::ranges::generate(arrivals, [this] { return read_timer_.withdraw(); });
  read_with_write_.clear();
  for (std::size_t i = 0; i < looks.size(); ++i) {
    if (locked_.blocks(looks[i])) {
      blocked_reads_.push_back({std::move(looks[i]), std::move(slots[i]), arrivals[i]});
    } else {
      looks_.push_back(std::move(looks[i]));
      read_.push_back(std::move(slots[i]));
      read_timer_.arrived(arrivals[i]);
    }
  }
}

/// Also drops the blocked reads whose deadline has passed.
void batcher::resume_blocked_reads() {
  const detail::tick now = cell_->home().clock.read();
  for (blocked_read& each : std::exchange(blocked_reads_, {})) {
    if (locked_.blocks(each.what) && !is_late(each.slot, now)) {
      blocked_reads_.push_back(std::move(each));
      continue;
    }
    looks_.push_back(std::move(each.what));
    read_.push_back(std::move(each.slot));
    read_timer_.arrived(each.arrived);
  }
  drop_late_reads();
  if (!looks_.empty()) send(self(), work_now{});
}

/// Returns the records of some of the leading reads.
result<std::vector<record>> batcher::fetch(std::span<const look> looks) {
  result<std::vector<record>> records = std::exchange(read_with_write_, {});
  if (rewinds_.needs_check())
    records->clear();  // their versions could predate what the check finds
  if (auto ready = open(); !ready) return ready.error();
  health_->await();
  if (records->empty()) records = all_->read_together(looks);
  for (std::size_t i = 0; records && i < records->size(); ++i)
    add_epoch(*all_, looks[i], (*records)[i]);
  return records;
}

bool batcher::read() {
  if (!locked_.empty()) set_blocked_reads_aside();
  std::size_t begun = 0;
  bool succeeded = true, alone = false;
  while (begun < looks_.size()) {
    const auto since = clock::now();
    const std::size_t count = alone ? 1 : looks_.size() - begun;
    auto found = fetch(std::span{looks_}.subspan(begun, count));
    const auto returned = note_blocked(since);
    if (!found && handle_failure(found.error())) {
      succeeded = false;
      break;
    }
    // The error does not say which read has caused it, so each is tried alone.
    if (!found && count > 1) {
      alone = true;
      continue;
    }
    read_timer_.answered(found ? found->size() : 1, returned);
    if (!found) {
      read_[begun++].answer(found.error());
      continue;
    }
    report_available();
    const wake_scope all{*answers_};
    for (record& r : *found) {
      r.version = rewinds_.to_caller(r.version);
      read_[begun++].answer(std::move(r));
    }
  }
  looks_.erase(looks_.begin(), looks_.begin() + static_cast<std::ptrdiff_t>(begun));
  read_.erase(read_.begin(), read_.begin() + static_cast<std::ptrdiff_t>(begun));
  return succeeded;
}

}  // namespace coppice::store
