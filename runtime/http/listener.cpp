// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/listener.hpp>

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/http/answer_recorder_private.hpp>
#include <coppice/runtime/http/detail/request_traits.hpp>
#include <coppice/runtime/http/error_status_private.hpp>
#include <coppice/runtime/http/http_spans_private.hpp>
#include <coppice/runtime/http/listener_metrics_private.hpp>
#include <coppice/runtime/http/origin_registry_private.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/server_private.hpp>
#include <coppice/runtime/http/slot_queue_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>
#include <coppice/runtime/wire/credential_watch_private.hpp>
#include <coppice/runtime/wire/tls_expiry_private.hpp>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

namespace coppice::http {

using std::chrono::milliseconds;

namespace {

/// The limit for request headers. Browsers send up to 16 KiB of cookies to some sites.
constexpr std::size_t header_bytes = std::size_t{32} * 1024;

const listener_options& checked(const listener_options& o) {
  const auto refuse = [](const std::string& text) {
    throw bad_result{error{errc::invalid, "an HTTP listener's " + text}};
  };
  constexpr std::size_t most = 60'000;
  if (o.connections < 1 || o.connections > most)
    refuse("connections are " + std::to_string(o.connections) + ": choose 1 to 60000");
  if (o.max_in_flight < 1 || o.max_in_flight > most)
    refuse("`max_in_flight` is " + std::to_string(o.max_in_flight) + ": choose 1 to 60000");
  for (const auto& [name, time] : {std::pair{"deadline", o.deadline},
                                   {"idle_timeout", o.idle_timeout},
                                   {"stall_timeout", o.stall_timeout}})
    if (time < milliseconds{10} || time > std::chrono::hours{24})
      refuse(name + (" is " + std::to_string(time.count())) +
             " ms: choose 10 ms to 86400000 ms (24 h)");
  if (o.stream_bytes > std::size_t{4} << 30)
    refuse("stream_bytes is " + std::to_string(o.stream_bytes) + ": choose at most 4 GiB");
  if (o.max_wait < milliseconds{0} || o.max_wait > std::chrono::hours{24})
    refuse("max_wait is " + std::to_string(o.max_wait.count()) +
           " ms: choose 1 ms to 86400000 ms (24 h), or 0 to wait until the deadline");
  return o;
}

server_options for_anyone(const listener_options& o) {
  server_options s;
  s.address = o.address;
  s.limits.header_bytes = header_bytes;
  s.limits.body_bytes = o.body_bytes;
  s.limits.connections = o.connections;
  s.limits.request_deadline = o.deadline;
  s.limits.idle = o.idle_timeout;
  s.limits.write_deadline = o.stall_timeout;
  s.limits.stream_bytes = o.stream_bytes;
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
/// How many preflights of allowed origins may be in flight beyond `max_in_flight`.
constexpr std::uint32_t extra_preflights = 32;

/// Counts the clients that are reset for one reason, and logs one every 10 s.
auto reset_reporter(const listener& listener, detail::cell& here, const char* metric,
                    const char* help, const char* warning) {
  detail::metric_series& closes =
      here.home().metrics.own(detail::metric_kind::counter, metric, help, {{"door", here.path()}});
  return [&listener, &closes, warning,
          quiet_until =
              std::make_shared<std::atomic<server_clock::time_point>>()](const std::string& peer) {
    closes.add(1);
    if (server_clock::now() < quiet_until->load()) return;
    quiet_until->store(server_clock::now() + std::chrono::seconds{10});
    log(listener, log_level::warning, warning, {{"peer", peer}});
  };
}

}  // namespace

/// A pointer, because a request is moved many times before it is answered.
struct listener::arrival {
  struct parts {
    parts(request&& asked, way_back&& back, detail::owned_span span)
        : what(std::move(asked)), answer(std::move(back)), trace(std::move(span)) {}

    request what;
    way_back answer;
    server_clock::time_point until{};
    detail::owned_span trace;
    std::uint16_t flow = slot_queue<request>::flow_of(what.path);
    detail::request_traits traits = detail::request_traits::of(what);

    milliseconds time_left() const {
      return std::chrono::duration_cast<milliseconds>(until - server_clock::now());
    }
  };

  parts* operator->() const noexcept { return held.get(); }

  std::unique_ptr<parts> held;
};

/// The current origin policy of the routers behind the listener. Thread-safe.
class listener::handler_origins {
 public:
  handler_origins(const detail::cell& listener, const detail::cell* handler)
      : registry_(detail::origin_registry::of(listener)),
        handler_(handler ? handler->path() : "") {}

  bool is_allowed_preflight(const detail::request_traits& asked) const {
    return !asked.preflight_method.empty() && registry_.find(handler_).policy.allows(asked.origin);
  }
  response finish_refusal(const detail::request_traits& asked, response refused) const {
    const auto found = registry_.find(handler_);
    return found.policy.finish_refusal(asked, std::move(refused), found.is_router);
  }

 private:
  const detail::origin_registry& registry_;
  const std::string handler_;
};

/// Holds incoming requests. The mailbox is not used, because its messages are lost when the actor
/// stops.
struct listener::request_inbox {
  std::mutex mutex;
  std::vector<arrival> arrived;
  std::vector<arrival> taken;  ///< only for the listener; it keeps its capacity
  std::atomic<bool> was_full{false};
};

struct listener::wait_queue : slot_queue<arrival> {
  using slot_queue::slot_queue;
};

listener::listener(const listener_options& options, ref<request> to)
    : options_(checked(options)),
      to_(std::move(to)),
      origins_(std::make_unique<handler_origins>(*cell_, detail_ref::get(to_))),
      request_inbox_(std::make_shared<request_inbox>()),
      waiting_requests_(std::make_unique<wait_queue>(options_.max_in_flight)),
      admission_(std::make_unique<detail::admission_control>(*cell_, options_.max_wait.count())) {
  const auto take = [origins = origins_.get(), incoming = request_inbox_,
                     here = detail::cell_ptr{cell_},
                     within = options_.deadline](request&& r, way_back&& back) {
    detail::owned_span trace = server_span(*here, r);
    arrival a{std::make_unique<arrival::parts>(std::move(r), std::move(back), std::move(trace))};
    std::lock_guard lock{incoming->mutex};
    a->until = server_clock::now() + within;  // under the lock, so that the deadlines are in order
    incoming->arrived.push_back(std::move(a));
    if (incoming->arrived.size() > 1) return;
    auto* const bell = new detail::event_node<requests_arrived>({});
    if (here->push(bell) == detail::lane::outcome::put) return;
    detail::destroy(bell);
    const arrival& refused = incoming->arrived.back();
    refused->answer(origins->finish_refusal(
        refused->traits, refusal(503, "the service is temporarily unavailable")));
    incoming->arrived.clear();
  };
  server_options settings = for_anyone(options_);
  settings.on_response =
      [count = std::make_shared<listener_metrics>(cell_->home().metrics, cell_->path()),
       answers = answer_recorder{*cell_, detail::failure_type::response}](
          unsigned status, std::chrono::steady_clock::duration took) {
        (*count)(status, took);
        answers.add(status);
      };
  settings.on_full = [incoming = request_inbox_, here = detail::cell_ptr{cell_}] {
    if (incoming->was_full.exchange(true)) return;
    auto* const bell = new detail::event_node<requests_arrived>({});
    if (here->push(bell) != detail::lane::outcome::put) detail::destroy(bell);
  };
  settings.adapt_refusal = [origins = origins_.get()](const request& asked, response refused) {
    return origins->finish_refusal(detail::request_traits::of(asked), std::move(refused));
  };
  settings.report = [this](const std::string& what) { log(*this, log_level::warning, what); };
  settings.on_certificate_expiry = [&to = cell_->home().metrics,
                                    path = cell_->path()](std::int64_t at) {
    wire::set_expiry(to, {{"certificate", "listener"}, {"door", path}}, at);
  };
  server_ = std::make_unique<server>(std::move(settings), server::later_handler{take});
  server::implementation& hosted = *server_->impl_;
  if (!cell_->home().has_virtual_time())
    hosted.network = detail::socket_registry::thread_of(cell_->home());
  hosted.budget = detail::buffer_budget::of(cell_->home());
  hosted.drains = &detail::drain_board::of(cell_->home());
  hosted.on_released = reset_reporter(
      *this, *cell_, "coppice_http_low_memory_closes_total",
      "Connections that were reset because their buffers did not fit the node's memory limit.",
      "resets the connections with the largest buffers to stay within the node's memory limit; "
      "look for stalled clients, or raise the limit");
  hosted.on_stalled = reset_reporter(
      *this, *cell_, "coppice_http_stalled_closes_total",
      "Connections that were reset because their client had stopped reading a response.",
      "resets a client that has stopped reading its response; see `stall_timeout`");
  server_->start().value();
  wire::watch_credentials(*cell_, {{}, options_.tls_certificate, options_.tls_key});
  log(*this, "listens", {{"address", server_->address()}});
}

listener::~listener() {
  server_.reset();
  // `stopping` has served these requests, so their notifications are no dead letters.
  cell_->discard_messages(detail::event_node<requests_arrived>::type_record);
}

listener_state listener::on(const get_listener_state&) {
  return {server_->address(), server_->counts(), in_flight_,
          static_cast<std::uint32_t>(waiting_requests_->size())};
}

void listener::on(const requests_arrived&) { serve(); }

/// After a crash, requests in flight get no response; their connections are closed.
task<> listener::stopping(const exit_reason& why) {
  server::implementation& hosted = *server_->impl_;
  // A request that starts in the second half of the time might not get its response.
  const detail::tick time = cell_->shutdown_ms(), begin = cell_->now();
  const detail::tick serve_until = begin + time / 2, read_until = begin + time - time / 10;
  hosted.begin_stop();
  for (serve(); why.clean() && cell_->now() < serve_until && hosted.expects_requests(); serve()) {
    auto moment = pause(drain_poll_interval);
    co_await moment;
  }
  server_->refuse_more();
  for (serve(); why.clean(); serve()) {
    if (server_->all_answered() && (hosted.partly_read == 0 || cell_->now() >= read_until)) break;
    auto moment = pause(drain_poll_interval);
    co_await moment;
  }
}

void listener::serve() {
  take_arrivals();
  drop_overdue();
  bool is_stricter = admission_->tighten();
  if (request_inbox_->was_full && request_inbox_->was_full.exchange(false)) {
    is_stricter |= cell_->now() >= crowded_until_;
    crowded_until_ = cell_->now() + crowded_time.count();
  }
  if (is_stricter || cell_->now() >= next_review_) review_waiting(is_stricter);
  while (in_flight_ < options_.max_in_flight && !waiting_requests_->empty()) {
    arrival a = waiting_requests_->start();
    if (const auto flow = a->flow; !start(std::move(a))) waiting_requests_->finish(flow);
  }
  if (in_flight_ < options_.max_in_flight) {
    admission_->on_idle();
    timing_out_since_.reset();
  }
  if (waiting_requests_->empty()) return;
  admission_->on_wait();
  if (cell_->now() < wake_at_) return;
  const milliseconds waited = options_.deadline - waiting_requests_->oldest()->time_left();
  const milliseconds delay = options_.max_wait == milliseconds{0}
                                 ? departure_poll_interval
                                 : std::min(departure_poll_interval, options_.max_wait - waited);
  wake_at_ = cell_->now() + delay.count();
  send_after("max_wait", delay, requests_arrived{});
}

void listener::take_arrivals() {
  std::unique_lock lock{request_inbox_->mutex};
  std::vector<arrival>& taken = request_inbox_->taken;
  taken.swap(request_inbox_->arrived);
  lock.unlock();
  for (arrival& a : taken) admit(std::move(a));
  taken.clear();
}

void listener::admit(arrival a) {
  constexpr auto normal = detail::priority_level::normal;
  const auto flow = a->flow;
  const std::size_t present = in_flight_ + waiting_requests_->size();
  if (present < options_.max_in_flight) return waiting_requests_->add(flow, std::move(a));
  if (preflights_ < extra_preflights && origins_->is_allowed_preflight(a->traits))
    return forward_preflight(std::move(a));
  // The waiting requests of one path must not use up the connections.
  if (cell_->now() < crowded_until_ && waiting_requests_->is_heavy(flow) &&
      2 * present >= options_.connections + options_.max_in_flight) {
    admission_->report_refusal(normal);
    return shed(a);
  }
  if (!admission_->admit(normal, cell_->deadline_in(a->time_left().count()),
                         waiting_requests_->ahead_of(flow)))
    return shed(a);
  waiting_requests_->add(flow, std::move(a));
}

/// The server itself answers a request whose deadline has passed.
void listener::drop_overdue() {
  for (; !waiting_requests_->empty(); waiting_requests_->take_oldest()) {
    const arrival& a = waiting_requests_->oldest();
    const milliseconds left = a->time_left();
    if (left <= milliseconds{0}) {
      admission_->on_miss();
      note_refused(a->trace, *cell_, errc::expired);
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
void listener::review_waiting(bool is_stricter) {
  next_review_ = cell_->now() + departure_poll_interval.count();
  std::vector<arrival> all;
  while (!waiting_requests_->empty()) all.push_back(waiting_requests_->take_oldest());
  for (arrival& a : all) {
    const auto flow = a->flow;
    if (!a->answer.wanted()) note_refused(a->trace, *cell_, errc::expired);
    else if (is_stricter) admit(std::move(a));
    else waiting_requests_->add(flow, std::move(a));
  }
}

/// False: the request takes no slot.
bool listener::start(arrival a) {
  const milliseconds left = a->time_left();
  if (left <= milliseconds{0} || !a->answer.wanted()) {
    note_refused(a->trace, *cell_, errc::expired);
    return false;
  }
  if (!admission_->may_start(detail::priority_level::normal, cell_->deadline_in(left.count()),
                             waiting_requests_->size())) {
    shed(a);
    return false;
  }
  if (server_->impl_->budget->is_exhausted()) {
    admission_->report_refusal(detail::priority_level::normal);
    shed(a);
    return false;
  }
  admission_->on_start(++in_flight_);
  const bool starts_late = 2 * left < options_.deadline;
  if (a->trace) detail::begin_span(a->trace, *cell_);
  const detail::trace_scope scope{a->trace};
  auto asking = ask(to_, std::move(a->what), left);
  std::move(asking).then([this, starts_late, a = std::move(a)](result<response> r) mutable {
    --in_flight_;
    waiting_requests_->finish(a->flow);
    if (starts_late && !r && r.error().code() == errc::timeout) note_late_timeout();
    respond(a, std::move(r));
    serve();
  });
  return true;
}

/// A router answers a preflight without asking another actor, so the preflight needs no slot.
void listener::forward_preflight(arrival a) {
  ++preflights_;
  if (a->trace) detail::begin_span(a->trace, *cell_);
  const detail::trace_scope scope{a->trace};
  auto asking = ask(to_, std::move(a->what), options_.deadline);
  std::move(asking).then([this, a = std::move(a)](result<response> r) mutable {
    --preflights_;
    respond(a, std::move(r));
  });
}

void listener::respond(arrival& a, result<response> outcome) {
  response with = outcome ? std::move(*outcome) : refuse(outcome.error(), a->traits);
  // A lower status has a message from the handler, which the listener must not share with pages.
  const bool is_own_error = !outcome && with.status >= 500;
  if (a->trace && is_own_error) fail_span(*a->trace, outcome.error().code(), outcome.error().why());
  note_status(a->trace.get(), with.status, 500);
  a->trace.end();
  if (is_own_error) with = origins_->finish_refusal(a->traits, std::move(with));
  answered(a->answer, std::move(with));
}

/// A request has timed out after spending most of its time here. Few expire while they wait,
/// because each timeout frees a slot for the next one. A receiver that sheds can tell keys apart,
/// which the listener cannot, so that one gets half a deadline to free the slots first.
void listener::note_late_timeout() {
  if (!timing_out_since_) timing_out_since_ = cell_->now();
  if (2 * (cell_->now() - *timing_out_since_) >= options_.deadline.count()) admission_->on_miss();
}

void listener::shed(const arrival& a) {
  response busy = refuse(error{errc::overloaded}, a->traits);
  note_refused(a->trace, *cell_, errc::overloaded);
  note_status(a->trace.get(), busy.status, 500);
  answered(a->answer, origins_->finish_refusal(a->traits, std::move(busy)));
}

void listener::answered(const way_back& to, response with) {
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

response listener::refuse(const error& why, const detail::request_traits& asked) {
  error_status told = status_for(*this, why);
  told.had_token = asked.has_bearer_token;
  return told.complete(refusal(told.status, told.message, told.hint));
}

}  // namespace coppice::http

namespace coppice::detail {

dispatch_result dispatch_to_listener(void* object, node* x, cell& here) {
  return http::listener::events<handlers>::dispatch<http::listener>(object, x, here);
}

}  // namespace coppice::detail
