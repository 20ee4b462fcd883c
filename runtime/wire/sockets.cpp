// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/assert.hpp>
#include <coppice/runtime/wire/socket_core_private.hpp>
#include <coppice/runtime/wire/sockets.hpp>

#include <boost/asio/post.hpp>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace coppice::wire {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds tick_every{10};
/// How long a link that has ended waits for its peer, and how long all of them at the stop.
constexpr milliseconds linger_time{1'000}, stop_time{250};
constexpr std::size_t most_lingering = 64;
/// One for the carrier, not one for each link.
constexpr std::size_t read_bytes = std::size_t{256} * 1024;

std::string within(milliseconds deadline) {
  return " within " + std::to_string(deadline.count()) + " ms";
}

void no_delay(int socket) {
  // Fails for a Unix socket, which has no delay.
  const int yes = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
}

}  // namespace

socket_core::socket_core(socket_options options)
    : options_(std::move(options)),
      timer_(io_),
      files_(options_),
      listener_(io_, {[this](int socket, std::string from) { accepted(socket, std::move(from)); },
                      [this](const std::string& what) { events_->on_report(what); }}),
      dialler_(io_, {[this](int socket, std::string peer, std::string address) {
                       connected(socket, std::move(peer), std::move(address));
                     },
                     [this](const std::string& peer, bool refused, const std::string& why) {
                       events_->on_dial_failed(peer, refused, why);
                     }}),
      relay_(io_, options_.connect_deadline,
             {[this](int socket, link_info info) { begin(socket, std::move(info)); },
              [this](const relayed_dial& request, const std::string& why) {
                events_->on_relayed_dial_failed(request.peer, request.relay, why);
              }}),
      received_(read_bytes),
      unsealed_(options_.tls.insecure ? 0 : read_bytes) {}

socket_core::~socket_core() {
  stop();
  beside_->end();
}

// ---- any thread -------------------------------------------------------------------------------

result<void> socket_core::start(const std::string& listen, link_events& events) {
  detail::require(!events_, "a carrier was started twice");
  std::vector<std::string> reports;
  if (!options_.tls.insecure) {
    if (options_.tls.ca.empty() || options_.tls.certificate.empty() || options_.tls.key.empty())
      return error{errc::invalid,
                   "TLS needs the files tls.ca, tls.certificate and tls.key; for unencrypted, "
                   "unauthenticated connections set tls.insecure = true"};
    if (auto opened = files_.open(reports); !opened)
      return error{errc::failed, "TLS cannot be used", {}, opened.error().why()};
  }
  if (!listen.empty())
    if (auto opened = listener_.open(options_.listen.empty() ? listen : options_.listen); !opened)
      return opened;
  events_ = &events;
  planner_ = dynamic_cast<time_planner*>(&events);
  work_.emplace(io_.get_executor());
  boost::asio::post(io_, [this, reports = std::move(reports)] {
    report(reports);
    if (!listener_.address().empty()) listener_.run();
  });
  started_ = true;
  poller_.start(options_.actors ? &detail::core_of(*options_.actors) : nullptr, options_.busy_wait);
  return {};
}

void socket_core::dial(std::string peer, std::string address) {
  boost::asio::post(io_, [this, peer = std::move(peer), address = std::move(address)]() mutable {
    if (stopping_) return;
    dialler_.dial(std::move(peer), std::move(address), options_.connect_deadline);
    schedule();
  });
}

void socket_core::dial_through(relayed_dial request) {
  boost::asio::post(io_, [this, request = std::move(request)]() mutable {
    if (stopping_) return;
    relay_.dial(std::move(request));
    schedule();
  });
}

void socket_core::wake_at(clock::time_point when) {
  {
    std::lock_guard lock{wake_guard_};
    if (wake_ <= when) return;
    wake_ = when;
  }
  boost::asio::post(io_, [this] { schedule(); });
}

void socket_core::stop() noexcept {
  if (!std::exchange(started_, false)) return;
  detail::require(!poller_.is_one_of_us(), "a carrier was stopped from within one of its events");
  boost::asio::post(io_, [this] { begin_stop(); });
  poller_.join();
}

// ---- links, on the I/O thread -----------------------------------------------------------------

std::list<socket_core::link>& socket_core::in(socket_link::stage stage) {
  switch (stage) {
    case socket_link::stage::handshaking: return handshaking_;
    case socket_link::stage::open: return open_;
    case socket_link::stage::lingering: break;
  }
  return lingering_;
}

void socket_core::put(const link& one, socket_link::stage stage) {
  auto& kept = one->kept;
  if (!one->info().outgoing) {
    if (kept.at == socket_link::stage::handshaking) --accepted_handshakes_;
    if (kept.at == socket_link::stage::open) --accepted_open_;
    if (stage == socket_link::stage::open) ++accepted_open_;
  }
  in(stage).splice(in(stage).end(), in(kept.at), kept.where);
  kept.at = stage;
}

void socket_core::accepted(int socket, std::string address) {
  link_info info;
  info.address = std::move(address);
  if (accepted_open_ >= options_.accepted_links) {
    ::close(socket);
    events_->on_refused(info.address, "there are " + std::to_string(accepted_open_) +
                                          " accepted links already, which is the limit");
    return;
  }
  if (accepted_handshakes_ >= std::max<std::size_t>(options_.pending_handshakes, 1)) {
    const auto oldest = std::find_if(handshaking_.begin(), handshaking_.end(),
                                     [](const link& one) { return !one->info().outgoing; });
    const link one = *oldest;
    one->shut("it was the slowest of more than " + std::to_string(options_.pending_handshakes) +
                  " TLS handshakes",
              false);
  }
  begin(socket, std::move(info));
}

void socket_core::connected(int socket, std::string peer, std::string address) {
  link_info info;
  info.address = std::move(address);
  info.dialled = std::move(peer);
  info.outgoing = true;
  begin(socket, std::move(info));
}

void socket_core::begin(int socket, link_info info) {
  no_delay(socket);
  std::unique_ptr<tls_stream> tls;
  if (!options_.tls.insecure) {
    std::vector<std::string> reports;
    tls = std::make_unique<tls_stream>(files_.current(reports), info.outgoing, info.dialled);
    report(reports);
  }
  const bool incoming = !info.outgoing;
  const auto one = std::make_shared<socket_link>(*this, socket, std::move(info), std::move(tls));
  one->kept.where = handshaking_.insert(handshaking_.end(), one);
  one->kept.handshake = {options_.handshake_deadline, clock::now()};
  if (incoming) ++accepted_handshakes_;
  one->begin();
  schedule();
}

void socket_core::report(const std::vector<std::string>& lines) {
  for (const std::string& line : lines) events_->on_report(line);
}

void socket_core::opened(const link& one) {
  put(one, socket_link::stage::open);
  schedule();
  events_->on_open(one);
}

void socket_core::deliver(socket_link& from, std::span<const std::byte> bytes) {
  events_->on_bytes(from, bytes);
  if (sleeps_until_ <= next_tick_) return;
  plan_sleep();
  schedule();
}

std::optional<relay_target> socket_core::target_of(const relay_ticket& ticket) {
  if (relay_.connections() >= options_.accepted_links) return std::nullopt;
  return events_->on_ticket(ticket);
}

void socket_core::linger(const link& one) {
  put(one, socket_link::stage::lingering);
  one->kept.until = clock::now() + linger_time;
  if (lingering_.size() > most_lingering) gone(link{lingering_.front()});
  schedule();
}

void socket_core::gone(const link& one) {
  put(one, socket_link::stage::lingering);
  lingering_.erase(one->kept.where);
  one->retire();
  end_if_idle();
}

// ---- time and the end -------------------------------------------------------------------------

bool socket_core::busy() const noexcept {
  return !dialler_.idle() || !relay_.idle() || !handshaking_.empty() || !open_.empty() ||
         !lingering_.empty();
}

socket_core::clock::time_point socket_core::next_regular_tick() const noexcept {
  if (!busy()) return never;
  const bool is_settled =
      dialler_.idle() && !relay_.is_dialling() && handshaking_.empty() && lingering_.empty();
  return is_settled ? std::max(next_tick_, sleeps_until_) : next_tick_;
}

void socket_core::plan_sleep() {
  if (!planner_) return;
  const clock::time_point now = clock::now();
  const clock::duration left = planner_->time_until_due();
  sleeps_until_ = left > clock::duration::zero() ? now + left : clock::time_point{};
}

void socket_core::schedule() {
  clock::time_point next = next_regular_tick();
  {
    std::lock_guard lock{wake_guard_};
    next = std::min(next, wake_);
  }
  if (next >= armed_) return;
  armed_ = next;
  timer_.expires_at(next);
  timer_.async_wait([this](const boost::system::error_code& called_off) {
    if (called_off) return;
    armed_ = never;
    tick();
  });
}

void socket_core::tick() {
  const auto now = clock::now();
  bool due = false;
  {
    std::lock_guard lock{wake_guard_};
    due = wake_ <= now;
    if (due) wake_ = never;
  }
  if (now >= next_tick_) {
    next_tick_ = now + tick_every;
    sweep(now);
    due |= !open_.empty() || !dialler_.idle();
  }
  if (stopping_) end_if_idle();
  else if (due) events_->on_time();
  plan_sleep();
  schedule();
}

void socket_core::sweep(clock::time_point now) {
  dialler_.time(now);
  relay_.time(now);
  if (!options_.tls.insecure && now >= next_credential_check_) {
    next_credential_check_ = now + credential_check_interval;
    check_credentials();
  }
  const std::vector<link> handshaking{handshaking_.begin(), handshaking_.end()};
  for (const link& one : handshaking) {
    // Only of those whose time seems to be up the system is asked.
    if (!one->kept.handshake.over(now)) continue;
    if (const auto up = one->kept.handshake.over(now, one->has_unread()))
      one->shut("it did not finish the TLS handshake" + within(*up), false);
  }
  while (!lingering_.empty() && lingering_.front()->kept.until <= now)
    gone(link{lingering_.front()});
}

void socket_core::check_credentials() {
  std::vector<std::string> reports;
  const auto current = files_.current(reports);
  report(reports);
  for (const link& one : std::vector<link>{open_.begin(), open_.end()})
    if (const std::string why = one->recheck(current); !why.empty()) one->shut(why, false);
}

void socket_core::begin_stop() {
  const std::string why = "this node stops";
  stopping_ = true;
  stop_until_ = clock::now() + stop_time;
  listener_.close();
  dialler_.stop(why);
  relay_.stop(why);
  for (auto* stage : {&handshaking_, &open_}) {
    const std::vector<link> present{stage->begin(), stage->end()};
    for (const link& one : present) one->shut(why, stage == &open_);
  }
  end_if_idle();
}

void socket_core::end_if_idle() {
  if (!stopping_ || io_.stopped()) return;
  if (clock::now() >= stop_until_)
    while (!lingering_.empty()) {
      const link one = lingering_.front();
      lingering_.pop_front();
      one->retire();
    }
  if (busy()) return;
  work_.reset();
  io_.stop();
}

// ---- the public class -------------------------------------------------------------------------

socket_carrier::socket_carrier(socket_options options)
    : core_(std::make_unique<socket_core>(std::move(options))) {}
socket_carrier::~socket_carrier() = default;

result<void> socket_carrier::start(const std::string& listen, link_events& events) {
  return core_->start(listen, events);
}
std::string socket_carrier::listens_at() const { return core_->listens_at(); }
void socket_carrier::dial(std::string peer, std::string address) {
  core_->dial(std::move(peer), std::move(address));
}
void socket_carrier::dial_through(relayed_dial request) { core_->dial_through(std::move(request)); }
void socket_carrier::wake_at(std::chrono::steady_clock::time_point when) { core_->wake_at(when); }
void socket_carrier::stop() noexcept { core_->stop(); }
std::shared_ptr<socket_watch> socket_carrier::beside() const { return core_->beside(); }

}  // namespace coppice::wire
