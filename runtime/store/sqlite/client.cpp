// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/client_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::store {

using namespace std::chrono_literals;

namespace {

/// The limits for one batch.
constexpr std::size_t max_requests_per_batch = 4'096, max_bytes_per_batch = std::size_t{8} << 20;
/// No further batch starts while this many bytes of changes are in flight.
constexpr std::size_t max_pipelined_bytes = std::size_t{1} << 20;
/// A batch without a reply after this time is considered lost.
constexpr auto answer_time = 10s;
constexpr auto between_tries = 10ms;

}  // namespace

store_client::store_client(std::string socket, std::shared_ptr<health> state,
                           std::shared_ptr<wire::socket_watch> watch)
    : socket_(std::move(socket)),
      health_(std::move(state)),
      watch_(std::move(watch)),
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
  commit_timer_.arrived(std::chrono::steady_clock::now());
  changes_.emplace_back(std::move(c), std::move(slot));
  batch_complete_.schedule();
}

void store_client::on(look l, reply_slot<record> slot) {
  read_timer_.arrived(std::chrono::steady_clock::now());
  looks_.emplace_back(std::move(l), std::move(slot));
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
  if (line_.is_open()) {
    if (greeted_ && admitted && may_start_batch()) start_batch();
    if (greeted_) send_batches();
    line_.send();
  }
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

bool store_client::may_start_batch() const {
  if ((changes_.empty() && looks_.empty()) || asked_.size() >= max_in_flight_) return false;
  std::size_t bytes = 0;
  for (const question& q : asked_) bytes += q.bytes;
  return bytes < max_pipelined_bytes;
}

void store_client::start_batch() {
  const auto now = std::chrono::steady_clock::now();
  if (asked_.empty()) waiting_since_ = now;
  question& q = asked_.emplace_back();
  while (!changes_.empty() && q.changes.size() < max_requests_per_batch &&
         q.bytes < max_bytes_per_batch) {
    auto& [what, slot] = changes_.front();
    if (!what.pieces.empty() && !keeps_pieces_) {
      commit_timer_.answered(1, now);
      slot.answer(
          error{errc::unreachable,
                "the store process is an older build that does not support queues: stop it, "
                "and `coppice up` starts it again"});
      changes_.pop_front();
      continue;
    }
    q.bytes += what.bytes();
    q.what.changes.push_back(std::move(what));
    q.changes.push_back(std::move(slot));
    changes_.pop_front();
  }
  for (; !looks_.empty() && q.looks.size() < max_requests_per_batch; looks_.pop_front()) {
    q.what.looks.push_back(std::move(looks_.front().first));
    q.looks.push_back(std::move(looks_.front().second));
  }
  health_->await();
}

/// After a reconnect, the server may be an older build that accepts fewer batches at once.
void store_client::send_batches() {
  for (; sent_ < std::min(asked_.size(), max_in_flight_); ++sent_) line_.put(asked_[sent_].what);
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
  first_number_ = back.number;
  if (!health_->connect(back.store_id)) {
    health_->report(availability::unreachable,
                    "the store at " + socket_ +
                        " was deleted or replaced while this node was running; stop all "
                        "nodes, restore a backup if needed, and start them again");
    return line_.close();
  }
  greeted_ = true;
  keeps_pieces_ = back.protocol >= 2;
  max_in_flight_ = std::max<std::size_t>(back.batches_in_flight, 1);
  if (asked_.empty()) health_->report(availability::available);
}

void store_client::read_replies() {
  line_.receive();
  if (welcome back; !greeted_ && line_.get(back)) greet(back);
  for (outcome answer; sent_ > 0 && line_.get(answer); answer = {}) take_answer(answer);
  send_pending();
}

void store_client::on(const look_after&) {
  const auto now = std::chrono::steady_clock::now();
  if (!asked_.empty() && now - waiting_since_ > answer_time) {
    waiting_since_ = now;
    line_.close();
  }
  if (!greeted_ && health_->current().state != availability::unreachable) report_unreachable();
  if (!asked_.empty()) health_->await();
  else if (changes_.empty() && looks_.empty()) send(self(), look{probe_key});
  read_replies();
}

void store_client::take_answer(outcome& answer) {
  question q = std::move(asked_.front());
  asked_.pop_front();
  --sent_;
  const auto now = waiting_since_ = std::chrono::steady_clock::now();
  commit_timer_.answered(q.changes.size(), now);
  if (answer.code == 0 && answer.changes.size() == q.changes.size() &&
      answer.looks.size() <= q.looks.size()) {
    read_timer_.answered(answer.looks.size(), now);
    const auto refused = [](const written& w) { return w.full; };
    if (std::none_of(answer.changes.begin(), answer.changes.end(), refused))
      health_->report(availability::available);
    else health_->report(availability::full, "its disk has no space left; free some");
    for (std::size_t i = 0; i < q.changes.size(); ++i) {
      if (answer.changes[i].full)
        q.changes[i].answer(error{errc::limit, "the disk of the store is full: free some space"});
      else q.changes[i].answer(answer.changes[i]);
    }
    // Send again the reads that did not fit into the reply.
    for (std::size_t i = q.looks.size(); i-- > answer.looks.size();)
      looks_.emplace_front(std::move(q.what.looks[i]), std::move(q.looks[i]));
    for (std::size_t i = 0; i < answer.looks.size(); ++i)
      q.looks[i].answer(std::move(answer.looks[i]));
    return;
  }
  read_timer_.answered(q.looks.size(), now);
  const error why{answer.code ? static_cast<errc>(answer.code) : errc::failed, answer.why};
  health_->report(availability::unreachable, answer.why);
  for (auto& slot : q.changes) slot.answer(why);
  for (auto& slot : q.looks) slot.answer(why);
}

}  // namespace coppice::store
