// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/fetch.hpp>

#include <coppice/runtime/http/fetch/transfer_private.hpp>
#include <coppice/runtime/http/http_spans_private.hpp>

#include <signal.h>

#include <algorithm>
#include <chrono>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stdexcept>
#include <thread>
#include <unordered_map>
#include <utility>

namespace coppice::http {

namespace {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

/// The maximum number of pending requests.
constexpr std::size_t max_pending_fetches = 10'000;
/// The deadline of a request whose sender does not wait for the response.
constexpr milliseconds unasked_deadline{60'000};
/// Easy handles that are kept for later requests.
constexpr std::size_t max_idle_handles = 256;

}  // namespace

/// Runs all transfers of one client on a dedicated thread.
class client::engine {
 public:
  explicit engine(client_options o);
  ~engine();

  void begin(std::unique_ptr<transfer> t);

  std::optional<detail::wait_budget> budget;  ///< only for the actor

 private:
  struct entry {
    libcurl::easy handle;
    std::unique_ptr<transfer> what;
  };
  /// A wait queue per host. In libcurl's single queue, a hung host would delay all others.
  struct host_queue {
    std::uint32_t in_flight = 0;
    std::list<std::unique_ptr<transfer>> waiting;
  };

  void run();
  bool take_arrivals();
  void enqueue(std::unique_ptr<transfer> t);
  void serve(const std::string& host);
  void start(std::unique_ptr<transfer> t);
  void finish(CURL* x, CURLcode how);
  void expire_transfers();
  int time_left() const;
  entry take_out(CURL* x);
  void forget(transfer& t);

  const client_options options_;
  const libcurl::multi multi_ = libcurl::make_multi();
  std::vector<libcurl::easy> idle_;
  std::unordered_map<CURL*, entry> all_;
  std::unordered_map<std::string, host_queue> hosts_;
  std::set<std::pair<clock::time_point, transfer*>> due_;

  std::mutex mutex_;  ///< protects the following members
  std::vector<std::unique_ptr<transfer>> arrivals_;
  std::size_t open_ = 0;  ///< arrivals, plus the transfers that the thread owns
  bool ending_ = false;

  std::thread thread_;
};

client::engine::engine(client_options o) : options_(std::move(o)) {
  if (!multi_) throw std::runtime_error{"libcurl could not be set up"};
  curl_multi_setopt(multi_.get(), CURLMOPT_MAX_TOTAL_CONNECTIONS, long{options_.connections});
  curl_multi_setopt(multi_.get(), CURLMOPT_MAXCONNECTS, long{options_.connections});
  curl_multi_setopt(multi_.get(), CURLMOPT_MAX_HOST_CONNECTIONS, long{options_.per_host});
  // Block all signals in the new thread; a dedicated thread handles them.
  sigset_t every, before;
  sigfillset(&every);
  pthread_sigmask(SIG_BLOCK, &every, &before);
  thread_ = std::thread{[this] { run(); }};
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

client::engine::~engine() {
  {
    std::lock_guard lock{mutex_};
    ending_ = true;
  }
  curl_multi_wakeup(multi_.get());
  thread_.join();
  while (!all_.empty()) take_out(all_.begin()->first);
}

void client::engine::enqueue(std::unique_ptr<transfer> t) {
  const std::string host = t->host;
  due_.emplace(t->until, t.get());
  // A redirected request has already waited for its turn.
  auto& waiting = hosts_[host].waiting;
  if (t->redirects > 0) waiting.push_front(std::move(t));
  else waiting.push_back(std::move(t));
  serve(host);
}

void client::engine::serve(const std::string& name) {
  const auto at = hosts_.find(name);
  if (at == hosts_.end()) return;
  host_queue& h = at->second;
  while (h.in_flight < options_.per_host && !h.waiting.empty()) {
    auto next = std::move(h.waiting.front());
    h.waiting.pop_front();
    start(std::move(next));
  }
  if (h.in_flight == 0 && h.waiting.empty()) hosts_.erase(at);
}

void client::engine::begin(std::unique_ptr<transfer> t) {
  const auto try_admit = [&] {
    std::lock_guard lock{mutex_};
    if (open_ >= max_pending_fetches) return false;
    ++open_;
    arrivals_.push_back(std::move(t));
    return true;
  };
  if (try_admit()) curl_multi_wakeup(multi_.get());
  else
    t->fail(errc::overloaded, std::to_string(max_pending_fetches) + " requests are already pending",
            false);
}

void client::engine::run() {
  while (take_arrivals()) {
    int running = 0;
    curl_multi_perform(multi_.get(), &running);
    int left = 0;
    while (const CURLMsg* const m = curl_multi_info_read(multi_.get(), &left))
      if (m->msg == CURLMSG_DONE) finish(m->easy_handle, m->data.result);
    expire_transfers();
    curl_multi_poll(multi_.get(), nullptr, 0, time_left(), nullptr);
  }
}

bool client::engine::take_arrivals() {
  std::vector<std::unique_ptr<transfer>> arrived;
  {
    std::lock_guard lock{mutex_};
    if (ending_) return false;
    arrived.swap(arrivals_);
  }
  for (auto& t : arrived) enqueue(std::move(t));
  return true;
}

void client::engine::start(std::unique_ptr<transfer> t) {
  libcurl::easy handle;
  if (!idle_.empty()) {
    handle = std::move(idle_.back());
    idle_.pop_back();
  } else {
    handle = libcurl::make_easy();
  }
  CURL* const x = handle.get();
  host_queue& host = hosts_[t->host];
  if (x) t->prepare(x, options_);
  if (!x || curl_multi_add_handle(multi_.get(), x) != CURLM_OK) {
    t->fail(errc::overloaded, "there is no memory for another request", t->was_sent());
    return forget(*t);
  }
  t->at = x;
  ++host.in_flight;
  all_.emplace(x, entry{std::move(handle), std::move(t)});
}

void client::engine::forget(transfer& t) {
  due_.erase({t.until, &t});
  std::lock_guard lock{mutex_};
  --open_;
}

client::engine::entry client::engine::take_out(CURL* x) {
  const auto at = all_.find(x);
  entry e = std::move(at->second);
  all_.erase(at);
  curl_multi_remove_handle(multi_.get(), x);
  --hosts_[e.what->host].in_flight;
  forget(*e.what);
  return e;
}

void client::engine::finish(CURL* x, CURLcode how) {
  entry e = take_out(x);
  auto next = e.what->finish(how, options_);
  curl_easy_reset(x);
  if (idle_.size() < max_idle_handles) idle_.push_back(std::move(e.handle));
  if (next) {
    {
      std::lock_guard lock{mutex_};
      ++open_;
    }
    enqueue(std::move(next));
  }
  serve(e.what->host);
}

void client::engine::expire_transfers() {
  const auto now = clock::now();
  while (!due_.empty() && due_.begin()->first <= now) {
    transfer& late = *due_.begin()->second;
    const std::string host = late.host;
    if (late.was_sent()) late.fail(errc::timeout, "no answer within the deadline", true);
    else late.fail(errc::unreachable, "no connection within the deadline", false);
    if (late.at) {
      take_out(late.at);
    } else {
      forget(late);
      hosts_[host].waiting.remove_if([&late](const auto& one) { return one.get() == &late; });
    }
    serve(host);
  }
}

int client::engine::time_left() const {
  constexpr milliseconds longest{60'000};
  if (due_.empty()) return longest.count();
  const auto left = std::chrono::duration_cast<milliseconds>(due_.begin()->first - clock::now()) +
                    milliseconds{1};
  return static_cast<int>(std::clamp(left, milliseconds{0}, longest).count());
}

// ---- the actor ----------------------------------------------------------------------------------

namespace {

const client_options& checked(const client_options& o) {
  const auto refuse = [](const std::string& text) {
    throw bad_result{error{errc::invalid, "an HTTP client's " + text}};
  };
  constexpr std::uint32_t max_connections = 10'000, max_redirects = 30;
  if (o.connections < 1 || o.connections > max_connections)
    refuse("connections are " + std::to_string(o.connections) + ": choose 1 to 10000");
  if (o.per_host < 1 || o.per_host > max_connections)
    refuse("per_host is " + std::to_string(o.per_host) + ": choose 1 to 10000");
  if (o.redirects > max_redirects)
    refuse("redirects are " + std::to_string(o.redirects) + ": choose 0 to 30");
  if (o.body_bytes < 1) refuse("body_bytes are 0: choose at least 1");
  return o;
}

}  // namespace

client::client(const client_options& options) : engine_(new engine{checked(options)}) {}

client::~client() = default;

void client::on(fetch what, reply_slot<response> slot) {
  milliseconds left = unasked_deadline;
  // Slightly shorter than the caller's deadline, so that the caller receives the specific error.
  if (const detail::request* const x = detail_slot::peek(slot))
    left = milliseconds{std::max<std::int64_t>(x->until - cell_->now() - 2, 0)};
  if (std::string wrong = validation_error(what); !wrong.empty())
    return slot.answer(error{errc::invalid, std::move(wrong)});
  trace_fetch(what);
  auto next = std::make_unique<transfer>(std::move(what), std::move(slot), clock::now() + left);
  const std::uint32_t kib = detail::in_kib(next->what.body.size());
  detail::wait_budget& budget =
      engine_->budget ? *engine_->budget : engine_->budget.emplace(*cell_);
  if (!budget.fits(kib)) return next->fail(errc::overloaded, detail::wait_budget::refusal, false);
  next->weight = budget.take(kib);
  engine_->begin(std::move(next));
}

}  // namespace coppice::http
