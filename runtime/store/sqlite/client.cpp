// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/client_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/store/late_change_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>
#include <vector>

namespace coppice::store {

using namespace std::chrono_literals;

namespace {

/// A batch without a reply after this time is considered lost.
constexpr auto answer_time = 10s;
constexpr auto between_tries = 10ms;

}  // namespace

store_client::store_client(std::string socket, std::shared_ptr<health> state,
                           std::shared_ptr<wire::socket_watch> watch)
    : socket_(std::move(socket)),
      health_(std::move(state)),
      watch_(std::move(watch)),
      rewinds_(detail::context_of(*cell_).node, random_process_id()),
      batch_complete_(cell_->home(),
                      [to = detail::cell_ptr{cell_}] {
                        auto* const signal = new detail::event_node<ask_now>({});
                        if (to->push(signal) != detail::lane::outcome::put) detail::destroy(signal);
                      }),
      commit_timer_(cell_->home().metrics, "commit"),
      read_timer_(cell_->home().metrics, "read") {}

void store_client::started() {
  send_every(probe_interval, look_after{});
  send_pending();  // immediately, to obtain the first request id
}

void store_client::on(change c, reply_slot<written> slot) {
  if (auto fits = requests_.check_size(c); !fits) return slot.answer(fits.error());
  commit_timer_.arrived(std::chrono::steady_clock::now());
  c.seen = rewinds_.to_store(c.seen);
  requests_.add(std::move(c), std::move(slot));
  batch_complete_.schedule();
}

void store_client::on(look l, reply_slot<record> slot) {
  if (auto fits = requests_.check_size(l); !fits) return slot.answer(fits.error());
  read_timer_.arrived(std::chrono::steady_clock::now());
  requests_.add(std::move(l), std::move(slot));
  batch_complete_.schedule();
}

void store_client::on(const ask_now&) { send_pending(); }

void store_client::report_unreachable() {
  health_->report(availability::unreachable,
                  "no store answers at " + socket_ +
                      ". Run `coppice store serve` with the cluster file "
                      "to start it or see why it fails; `coppice up` starts it automatically if "
                      "all nodes are on one machine");
}

void store_client::connect() {
  greeted_ = awaits_reading_ = awaits_writing_ = false;
  sent_ = 0;
  rewinds_.request_check();
  line_ = framed_connection{dial(socket_)};
  if (!line_.is_open()) return report_unreachable();
  watch_->watch(line_.socket());
  line_.put(hello{protocol, detail::context_of(*cell_).node});
}

/// Sends the waiting requests, unless too much is in flight.
void store_client::send_pending() {
  if (!line_.is_open() && std::exchange(may_connect_, false)) connect();
  const bool admitted = health_->is_admitted();
  if (std::uint64_t none = 0; admitted && first_number_ != 0)  // ids outlast a store restart
    detail::context_of(*cell_).last_request_id.compare_exchange_strong(
        none, std::exchange(first_number_, 0) << calls_per_number);
  if (line_.is_open() && !rewinds_.needs_check()) {
    if (admitted) start_batch();
    send_batches();
  }
  line_.send();
  if (line_.is_open()) await();
  // Setting the timer again would postpone it for as long as requests keep arriving.
  if ((!line_.is_open() || !admitted) && !std::exchange(awaits_retry_, true))
    send_after("again", between_tries, try_again{});
}

void store_client::on(const try_again&) {
  awaits_retry_ = false;
  may_connect_ = true;
  send_pending();
}

void store_client::start_batch() {
  request_queue::entry* const next = requests_.start_batch(max_in_flight_);
  if (!next) return;
  if (requests_.in_flight().size() == 1) waiting_since_ = std::chrono::steady_clock::now();
  if (rewinds_.should_mark(next->what.changes))
    next->what.changes.push_back(rewinds_.next_pipelined_marker());
  health_->await();
}

void store_client::send_batches() {
  for (; sent_ < std::min(requests_.in_flight().size(), max_in_flight_); ++sent_) {
    request_queue::entry& next = requests_.in_flight(sent_);
    const detail::tick now = cell_->home().clock.read();
    for (std::size_t i = 0; i < next.changes.size(); ++i)
      expire_if_late(next.what.changes[i], next.changes[i], now);
    line_.put(next.what);
  }
}

void store_client::await() {
  const auto tell = [to = self()](bool written) {
    return
        [to, written] { detail_ref::get(to)->send(new detail::event_node<line_ready>({written})); };
  };
  if (!std::exchange(awaits_reading_, true)) watch_->wait(false, tell(false));
  if (line_.has_more_to_write() && !std::exchange(awaits_writing_, true))
    watch_->wait(true, tell(true));
}

void store_client::on(const line_ready& r) {
  (r.to_write ? awaits_writing_ : awaits_reading_) = false;
  read_replies();
}

void store_client::greet(const welcome& back) {
  if (back.protocol != protocol) {
    health_->report(availability::unreachable, other_protocol_text(socket_));
    return line_.close();
  }
  first_number_ = back.number;
  if (!health_->connect(back.store_id)) {
    health_->report(availability::unreachable,
                    "the store at " + socket_ +
                        " was deleted or replaced while this node was running; stop all "
                        "nodes, restore a backup if needed, and start them again");
    return line_.close();
  }
  greeted_ = true;
  max_in_flight_ = std::max<std::size_t>(back.batches_in_flight, 1);
  line_.put(batch{{}, {look{rewinds_.key()}}});
  waiting_since_ = std::chrono::steady_clock::now();
}

void store_client::check_marker(const outcome& answer) {
  if (answer.looks.empty()) {
    health_->report(availability::unreachable, answer.why);
    return line_.close();
  }
  if (requests_.in_flight().empty()) health_->report(availability::available);
  if (const std::uint64_t lost = rewinds_.check(answer.looks.front())) {
    requests_.for_each_change(&rewind_detector::invalidate);
    health_->report_rewind(lost);
  }
}

void store_client::read_replies() {
  line_.receive();
  if (welcome back; !greeted_ && line_.get(back)) greet(back);
  if (outcome answer; greeted_ && rewinds_.needs_check() && line_.get(answer)) check_marker(answer);
  for (outcome answer; sent_ > 0 && line_.get(answer); answer = {}) take_answer(answer);
  send_pending();
}

void store_client::on(const look_after&) {
  const auto now = std::chrono::steady_clock::now();
  const bool is_waiting = !requests_.in_flight().empty() || (greeted_ && rewinds_.needs_check());
  if (is_waiting && now - waiting_since_ > answer_time) {
    waiting_since_ = now;
    line_.close();
  }
  if (!greeted_ && health_->current().state != availability::unreachable) report_unreachable();
  if (is_waiting) health_->await();
  else if (!requests_.has_waiting()) send(self(), look{probe_key});
  read_replies();
}

void store_client::take_answer(outcome& answer) {
  const batch& asked = requests_.in_flight().front().what;
  const bool has_results =
      answer.changes.size() == asked.changes.size() && answer.looks.size() <= asked.looks.size();
  const bool has_failed = answer.code != 0 || !has_results;
  if (!has_results) answer.looks.clear();
  request_queue::entry done = requests_.finish_batch(
      has_results ? answer.looks.size() + (has_failed ? 1 : 0) : asked.looks.size());
  --sent_;
  const auto now = waiting_since_ = std::chrono::steady_clock::now();
  commit_timer_.answered(done.changes.size(), now);
  read_timer_.answered(done.looks.size(), now);
  if (has_results) answer_changes(done, answer);
  for (std::size_t i = 0; i < answer.looks.size(); ++i) {
    answer.looks[i].version = rewinds_.to_caller(answer.looks[i].version);
    done.looks[i].answer(std::move(answer.looks[i]));
  }
  if (!has_failed) return;
  const error why{answer.code ? static_cast<errc>(answer.code) : errc::failed, answer.why};
  if (why.code() != errc::invalid) health_->report(availability::unreachable, answer.why);
  if (!has_results)
    for (auto& slot : done.changes) slot.answer(why);
  for (std::size_t i = answer.looks.size(); i < done.looks.size(); ++i) done.looks[i].answer(why);
}

void store_client::answer_changes(request_queue::entry& done, const outcome& answer) {
  const auto refused = [](const written& w) { return w.full; };
  if (std::any_of(answer.changes.begin(), answer.changes.end(), refused))
    health_->report(availability::full, "its disk has no space left; free some");
  else if (answer.code == 0) health_->report(availability::available);
  if (done.what.changes.size() > done.changes.size())
    rewinds_.on_written(done.what.changes.back(), answer.changes.back());
  for (std::size_t i = 0; i < done.changes.size(); ++i) {
    if (answer.changes[i].full)
      done.changes[i].answer(error{errc::limit, "the disk of the store is full: free some space"});
    else done.changes[i].answer(written{rewinds_.to_caller(answer.changes[i].version)});
  }
}

}  // namespace coppice::store
