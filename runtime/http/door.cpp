// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/door.hpp>

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/http/answer_recorder_private.hpp>
#include <coppice/runtime/http/door_metrics_private.hpp>
#include <coppice/runtime/http/error_status_private.hpp>
#include <coppice/runtime/http/http_spans_private.hpp>
#include <coppice/runtime/http/slot_queue_private.hpp>
#include <coppice/runtime/wire/tls_expiry_private.hpp>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

namespace coppice::http {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

namespace {

/// The limit for request headers. Browsers send up to 16 KiB of cookies to some sites.
constexpr std::size_t header_bytes = std::size_t{32} * 1024;
/// Longer than the idle timeout of proxies, so the proxy closes first and never writes to a closed
/// connection.
constexpr milliseconds kept_open{75'000};

const door_options& checked(const door_options& o) {
  const auto refuse = [](const std::string& text) {
    throw bad_result{error{errc::invalid, "an HTTP listener's " + text}};
  };
  constexpr std::size_t most = 60'000;
  if (o.connections < 1 || o.connections > most)
    refuse("connections are " + std::to_string(o.connections) + ": choose 1 to 60000");
  if (o.in_hand < 1 || o.in_hand > most)
    refuse("`max_in_flight` (`in_hand`) is " + std::to_string(o.in_hand) + ": choose 1 to 60000");
  if (o.deadline < milliseconds{10} || o.deadline > std::chrono::hours{24})
    refuse("deadline is " + std::to_string(o.deadline.count()) +
           " ms: choose 10 ms to 86400000 ms (24 h)");
  if (o.max_wait < milliseconds{0} || o.max_wait > std::chrono::hours{24})
    refuse("max_wait is " + std::to_string(o.max_wait.count()) +
           " ms: choose 1 ms to 86400000 ms (24 h), or 0 to wait until the deadline");
  return o;
}

server_options for_anyone(const door_options& o) {
  server_options s;
  s.address = o.address;
  s.limits.header_bytes = header_bytes;
  s.limits.body_bytes = o.body_bytes;
  s.limits.connections = o.connections;
  s.limits.request_deadline = o.deadline;
  s.limits.idle = kept_open;
  s.for_anyone = true;
  s.answer_within = o.deadline;
  s.tls_certificate = o.tls_certificate;
  s.tls_key = o.tls_key;
  return s;
}

/// How often a stopping listener checks whether all requests are answered.
constexpr milliseconds drain_poll_interval{5};
/// How often a listener with waiting requests looks for those whose clients have left.
constexpr milliseconds departure_poll_interval{50};
/// For how long connections are kept free after they have run out.
constexpr milliseconds crowded_time{10'000};

}  // namespace

struct door::arrival {
  request what;
  way_back answer;
  steady_clock::time_point until;
  detail::owned_span trace{};
  std::uint16_t flow = slot_queue<request>::flow_of(what.path);

  milliseconds time_left() const {
    return std::chrono::duration_cast<milliseconds>(until - steady_clock::now());
  }
};

/// Holds incoming requests. The mailbox is not used, because its messages are lost when the actor
/// stops.
struct door::request_inbox {
  std::mutex mutex;
  std::vector<arrival> arrived;
  std::atomic<bool> was_full{false};
};

struct door::wait_queue : slot_queue<arrival> {
  using slot_queue::slot_queue;
};

door::door(const door_options& options, ref<request> to)
    : options_(checked(options)),
      to_(std::move(to)),
      request_inbox_(std::make_shared<request_inbox>()),
      waiting_requests_(std::make_unique<wait_queue>(options_.in_hand)),
      admission_(std::make_unique<detail::admission_control>(*cell_, options_.max_wait.count())) {
  const auto take = [incoming = request_inbox_, here = detail::cell_ptr{cell_},
                     within = options_.deadline](request r, way_back back) {
    detail::owned_span trace = server_span(*here, r);
    std::lock_guard lock{incoming->mutex};
    incoming->arrived.push_back(
        {std::move(r), std::move(back), steady_clock::now() + within, std::move(trace)});
    if (incoming->arrived.size() > 1) return;
    auto* const bell = new detail::event_node<door_bell>({});
    if (here->push(bell) == detail::lane::outcome::put) return;
    detail::destroy(bell);
    incoming->arrived.back().answer(refusal(503, "the service is temporarily unavailable"));
    incoming->arrived.clear();
  };
  server_options settings = for_anyone(options_);
  settings.on_response = [count = door_metrics{cell_->home().metrics, cell_->path()},
                          answers = answer_recorder{*cell_, detail::failure_type::response}](
                             unsigned status, std::chrono::steady_clock::duration took) mutable {
    count(status, took);
    answers.add(status);
  };
  settings.on_full = [incoming = request_inbox_, here = detail::cell_ptr{cell_}] {
    if (incoming->was_full.exchange(true)) return;
    auto* const bell = new detail::event_node<door_bell>({});
    if (here->push(bell) != detail::lane::outcome::put) detail::destroy(bell);
  };
  settings.report = [this](const std::string& what) { log(*this, log_level::warning, what); };
  settings.on_certificate_expiry = [&to = cell_->home().metrics,
                                    path = cell_->path()](std::int64_t at) {
    wire::set_expiry(to, {{"certificate", "listener"}, {"door", path}}, at);
  };
  server_ = std::make_unique<server>(std::move(settings), server::later_handler{take});
  server_->start().value();
  log(*this, "listens", {{"address", server_->address()}});
}

door::~door() = default;

door_state door::on(const look_at_door&) {
  return {server_->address(), server_->counts(), in_hand_,
          static_cast<std::uint32_t>(waiting_requests_->size())};
}

void door::on(const door_bell&) { serve(); }

/// After a crash, requests in flight get no response; their connections are closed.
task<> door::stopping(const exit_reason& why) {
  server_->refuse_more();
  for (serve(); why.clean() && !server_->all_answered(); serve()) {
    auto moment = pause(drain_poll_interval);
    co_await moment;
  }
}

void door::serve() {
  take_arrivals();
  drop_overdue();
  bool is_stricter = admission_->tighten();
  if (request_inbox_->was_full && request_inbox_->was_full.exchange(false)) {
    is_stricter |= cell_->now() >= crowded_until_;
    crowded_until_ = cell_->now() + crowded_time.count();
  }
  if (is_stricter || cell_->now() >= next_review_) review_waiting(is_stricter);
  while (in_hand_ < options_.in_hand && !waiting_requests_->empty()) {
    arrival a = waiting_requests_->start();
    if (const auto flow = a.flow; !start(std::move(a))) waiting_requests_->finish(flow);
  }
  if (in_hand_ < options_.in_hand) {
    admission_->on_idle();
    timing_out_since_.reset();
  }
  if (waiting_requests_->empty()) return;
  admission_->on_wait();
  if (cell_->now() < wake_at_) return;
  const milliseconds waited = options_.deadline - waiting_requests_->oldest().time_left();
  const milliseconds delay = options_.max_wait == milliseconds{0}
                                 ? departure_poll_interval
                                 : std::min(departure_poll_interval, options_.max_wait - waited);
  wake_at_ = cell_->now() + delay.count();
  send_after("max_wait", delay, door_bell{});
}

void door::take_arrivals() {
  std::unique_lock lock{request_inbox_->mutex};
  std::vector<arrival> arrived = std::exchange(request_inbox_->arrived, {});
  lock.unlock();
  for (arrival& a : arrived) admit(std::move(a));
}

void door::admit(arrival a) {
  constexpr auto normal = detail::priority_level::normal;
  const auto flow = a.flow;
  const std::size_t present = in_hand_ + waiting_requests_->size();
  if (present < options_.in_hand) return waiting_requests_->add(flow, std::move(a));
  // The waiting requests of one path must not use up the connections.
  if (cell_->now() < crowded_until_ && waiting_requests_->is_heavy(flow) &&
      2 * present >= options_.connections + options_.in_hand) {
    admission_->report_refusal(normal);
    return shed(a);
  }
  if (!admission_->admit(normal, cell_->deadline_in(a.time_left().count()),
                         waiting_requests_->ahead_of(flow)))
    return shed(a);
  waiting_requests_->add(flow, std::move(a));
}

/// The server itself answers a request whose deadline has passed.
void door::drop_overdue() {
  for (; !waiting_requests_->empty(); waiting_requests_->take_oldest()) {
    const arrival& a = waiting_requests_->oldest();
    const milliseconds left = a.time_left();
    if (left <= milliseconds{0}) {
      admission_->on_miss();
      note_refused(a.trace, *cell_, errc::expired);
    } else if (options_.max_wait > milliseconds{0} &&
               options_.deadline - left > options_.max_wait) {
      admission_->on_max_wait(detail::priority_level::normal);
      shed(a);
    } else {
      return;
    }
  }
}

/// Frees the requests whose clients have left. `is_stricter`: the others need a new admission.
void door::review_waiting(bool is_stricter) {
  next_review_ = cell_->now() + departure_poll_interval.count();
  std::vector<arrival> all;
  while (!waiting_requests_->empty()) all.push_back(waiting_requests_->take_oldest());
  for (arrival& a : all) {
    const auto flow = a.flow;
    if (!a.answer.wanted()) note_refused(a.trace, *cell_, errc::expired);
    else if (is_stricter) admit(std::move(a));
    else waiting_requests_->add(flow, std::move(a));
  }
}

/// False: the request takes no slot.
bool door::start(arrival a) {
  const milliseconds left = a.time_left();
  if (left <= milliseconds{0} || !a.answer.wanted()) {
    note_refused(a.trace, *cell_, errc::expired);
    return false;
  }
  if (!admission_->may_start(detail::priority_level::normal, cell_->deadline_in(left.count()),
                             waiting_requests_->size())) {
    shed(a);
    return false;
  }
  const bool is_stream = is_event_source(a.what);
  std::string origin{is_stream ? header_in(a.what, "origin") : ""};
  admission_->on_start(++in_hand_);
  const bool starts_late = 2 * left < options_.deadline;
  if (a.trace) detail::begin_span(a.trace, *cell_);
  const detail::trace_scope scope{a.trace};
  ask(to_, std::move(a.what), left)
      .then([this, starts_late, is_stream, origin = std::move(origin), flow = a.flow,
             to = std::move(a.answer), trace = std::move(a.trace)](result<response> r) mutable {
        --in_hand_;
        waiting_requests_->finish(flow);
        if (starts_late && !r && r.error().code() == errc::timeout) note_late_timeout();
        response with = r ? std::move(*r) : refuse(r.error());
        if (trace && !r && with.status >= 500) fail_span(*trace, r.error().code(), r.error().why());
        note_status(trace.get(), with.status, 500);
        trace.end();
        answered(to,
                 !r && is_stream && with.status == 503 ? reconnect_later(origin) : std::move(with));
        serve();
      });
  return true;
}

/// A request has timed out after spending most of its time here. Few expire while they wait,
/// because each timeout frees a slot for the next one. A receiver that sheds can tell keys apart,
/// which the listener cannot, so that one gets half a deadline to free the slots first.
void door::note_late_timeout() {
  if (!timing_out_since_) timing_out_since_ = cell_->now();
  if (2 * (cell_->now() - *timing_out_since_) >= options_.deadline.count()) admission_->on_miss();
}

void door::shed(const arrival& a) {
  response busy = refuse(error{errc::overloaded});
  note_refused(a.trace, *cell_, errc::overloaded);
  note_status(a.trace.get(), busy.status, 500);
  answered(a.answer, is_event_source(a.what) ? reconnect_later(header_in(a.what, "origin"))
                                             : std::move(busy));
}

void door::answered(const way_back& to, response with) {
  const unsigned digit = std::clamp(with.status / 100, 1u, 5u);
  auto*& known = answers_[digit - 1];
  if (!known)
    known = &cell_->home().metrics.own(
        detail::metric_kind::counter, "coppice_door_answers_total",
        "Responses of an HTTP listener, by status class.",
        {{"door", cell_->path()}, {"status", std::to_string(digit) + "xx"}});
  known->add(1);
  to(std::move(with));
}

response door::refuse(const error& why) {
  const error_status told = status_for(*this, why);
  return told.complete(refusal(told.status, told.message, told.hint));
}

}  // namespace coppice::http
