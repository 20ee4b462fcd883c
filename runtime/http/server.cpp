// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/assert.hpp>
#include <coppice/runtime/http/connection_private.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/runtime/tcp/descriptor_reserve_private.hpp>

#include <fcntl.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <vector>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>

namespace coppice::http {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

using namespace std::chrono_literals;

constexpr std::size_t max_surplus_connections = 64;
/// A client that was active this recently is probably sending its next request.
constexpr std::chrono::seconds recent{1};
/// A round trip to a proxy takes less.
constexpr std::chrono::milliseconds handshake_time{20};

/// `address:port`, as in a URL.
std::string as_text(const asio::ip::tcp::endpoint& at) {
  const std::string host = at.address().to_string();
  return (at.address().is_v6() ? '[' + host + ']' : host) + ':' + std::to_string(at.port());
}

std::unique_ptr<asio::thread_pool> start_handling_thread() {
  std::unique_ptr<asio::thread_pool> started;
  tcp::without_signals([&] { started = std::make_unique<asio::thread_pool>(1); });
  return started;
}

}  // namespace

response refusal(unsigned status, std::string_view error, std::string_view hint) {
  return {.status = status, .body = error_body(error, hint)};
}

response too_many_connections() {
  response busy = refusal(503, "too many connections", "try again later");
  busy.headers.emplace_back("Retry-After", "1");
  return busy;
}

response server::implementation::answer(const request& asked) const {
  try {
    return handle(asked);
  } catch (const std::exception& e) {
    return refusal(500, std::string{"the server failed: "} + e.what());
  } catch (...) {
    return refusal(500, "the server failed");
  }
}

result<std::string> server::implementation::where_to_listen() {
  const auto refuse_it = [this](const std::string& why) {
    return error{errc::invalid, "HTTP cannot listen on '" + options.address + "': " + why};
  };
  const auto at = split_address(options.address);
  if (!at) return refuse_it("an address is host:port, e.g. 127.0.0.1:8080 or [::1]:8080");
  if (options.token && options.token->empty())
    return refuse_it("its token is empty; set a non-empty token or remove it");
  if (options.tls_certificate.empty() != options.tls_key.empty())
    return refuse_it("set both `tls_certificate` and `tls_key`, or neither");
  if (!options.tls_key.empty() && (options.tls || !options.for_anyone))
    return refuse_it(
        "`tls_certificate` authenticates no client; use it with `for_anyone`, or use only `tls`");
  error_code failed;
  asio::ip::tcp::resolver resolver{network->io()};
  const auto found = resolver.resolve(at->host, at->port, asio::ip::tcp::resolver::passive, failed);
  if (failed || found.empty()) return refuse_it("its host is unknown: " + failed.message());
  loopback = std::all_of(found.begin(), found.end(),
                         [](const auto& each) { return each.endpoint().address().is_loopback(); });
  if (!loopback && (!options.token || options.allows_reading) && !options.tls &&
      !options.for_anyone)
    return refuse_it(
        "any client that reaches this address could stop the node; give it a token or "
        "certificates, or listen on 127.0.0.1");
  return found.size() == 1 ? as_text(*found.begin()) : options.address;
}

std::shared_ptr<const wire::tls_context> server::implementation::tls_now() {
  std::vector<std::string> reports;
  auto now = tls->current(reports);
  for (const std::string& one : reports) tell(one);
  if (options.on_certificate_expiry) options.on_certificate_expiry(now->certificate_expiry());
  return now;
}

bool server::implementation::accepts_token(std::string_view authorization) {
  if (!options.token || authorization.empty()) return false;
  const result<std::string> token = options.read_token ? options.read_token() : *options.token;
  if (!std::exchange(is_token_unreadable, !token) && !token)
    tell("no token is accepted until it can be read: " + to_string(token.error().why()));
  return token && !token->empty() && same_secret(bearer_token(authorization), *token);
}

bool server::implementation::may_accept() {
  is_accept_paused = !make_room_to_refuse() || queued_follow_ups > options.limits.connections;
  if (is_accept_paused) keep_time();
  return !is_accept_paused;
}

void server::implementation::admit(unique_fd socket, std::string peer) {
  counted.connections.fetch_add(1, std::memory_order_relaxed);
  // The ports for health checks and commands are what the reserve is for.
  lacks_descriptors =
      budget && tcp::is_reserved_descriptor(socket.get(), tcp::reserve::health_checks);
  const std::size_t limit = lacks_descriptors ? admitted.load() : options.limits.connections;
  const bool is_surplus = admitted >= limit && !make_room(limit);
  if (lacks_descriptors) report_lack_of_descriptors();
  // The reserve begins at a number, so the client must take the number that has become free.
  if (const int lower = lacks_descriptors ? ::fcntl(socket.get(), F_DUPFD_CLOEXEC, 0) : -1;
      lower >= 0) {
    unique_fd copy{lower};
    if (lower < socket.get()) socket = std::move(copy);
  }
  if (is_surplus) {
    counted.refused.fetch_add(1, std::memory_order_relaxed);
    if (options.on_response && !options.tls) options.on_response(503, {});
    if (options.on_full) options.on_full();
  }
  if (is_surplus && (tls || !options.adapt_refusal)) {
    const response busy = too_many_connections();
    std::string all;
    append_head(all, busy, {}, std::time(nullptr));
    all += busy.body;
    if (!tls) ::send(socket.get(), all.data(), all.size(), MSG_NOSIGNAL);
    ::shutdown(socket.get(), SHUT_WR);
    return;
  }
  const auto client =
      std::make_shared<connection>(*this, std::move(socket), std::move(peer), is_surplus);
  if (is_surplus) surplus.push_back(client);
  client->begin();
  keep_time();
}

void server::implementation::report_lack_of_descriptors() {
  const auto now = server_clock::now();
  if (now < next_descriptor_warning) return;
  next_descriptor_warning = now + std::chrono::minutes{1};
  tell(
      "too few file descriptors are left for further connections; raise `ulimit -Hn` or "
      "LimitNOFILE");
}

/// False: new clients must wait in the kernel's backlog until a surplus connection is answered.
bool server::implementation::make_room_to_refuse() {
  std::erase_if(surplus, [](const std::weak_ptr<connection>& x) { return x.expired(); });
  return surplus.size() < max_surplus_connections / (lacks_descriptors ? 32 : 1) ||
         std::ranges::any_of(surplus, [](const std::weak_ptr<connection>& x) {
           const auto client = x.lock();
           return client && client->close_if_draining();
         });
}

/// A client that waits for nothing loses its place: a client that keeps connections open, or opens
/// them to block others, must not keep the monitoring out.
bool server::implementation::make_room(std::size_t limit) {
  const auto recently = server_clock::now() - recent;
  // A worker may read a request on the chosen connection before it is closed.
  for (int attempts = 8; attempts > 0; --attempts) {
    std::shared_ptr<connection> oldest;
    connection::rank lowest{};
    for (const auto& client : open.all()) {
      const auto rank = client->replacement_rank(recently);
      if (!rank || (oldest && *rank >= lowest)) continue;
      oldest = client;
      lowest = *rank;
    }
    if (admitted < limit) return true;
    if (!oldest) return false;
    if (oldest->close_if_replaceable(recently)) return true;
  }
  return false;
}

/// Ticks while there is a connection, and no longer.
void server::implementation::keep_time() {
  if (keeping_time || stopping) return;
  keeping_time = true;
  timer->expires_after(server_clock::tick);
  timer->async_wait([this](error_code) {
    keeping_time = false;
    if (stopping) return;
    const auto now = server_clock::now();
    for (const auto& client : open.due(now)) client->on_tick(now);
    if (now >= next_credential_check && (tls || options.read_token)) {
      next_credential_check = now + wire::credential_check_interval;
      const auto current = tls ? tls_now() : nullptr;
      if (options.tls || options.read_token)  // other clients have no credentials
        for (const auto& client : open.all()) client->check_credentials(current);
    }
    if (std::exchange(is_accept_paused, false)) acceptor->run();
    if (open.size() > 0) keep_time();
  });
}

void server::implementation::note_activity(server_clock::time_point now) noexcept {
  // All workers read this value, so few may write it.
  if (now - last_activity.load(std::memory_order_relaxed) > server_clock::tick)
    last_activity.store(now, std::memory_order_relaxed);
}

void server::implementation::count_stalled(const std::string& peer) {
  counted.timeouts.fetch_add(1, std::memory_order_relaxed);
  if (on_stalled) on_stalled(peer);
}

void server::implementation::begin_stop() {
  if (ending.exchange(true) || !is_running) return;
  asio::post(network->io(), [this] {
    acceptor->refuse_new();
    for (const auto& client : open.all()) client->begin_stop();
    const bool is_in_use = server_clock::now() - last_activity.load() < recent;
    handshakes_until = std::chrono::steady_clock::now() + (is_in_use ? handshake_time : 0ms);
  });
}

/// A proxy picks any connection of its pool, so all count as active while the server is.
bool server::implementation::expects_requests() const noexcept {
  return std::chrono::steady_clock::now() < handshakes_until.load() || partly_read > 0 ||
         (admitted > 0 && server_clock::now() - last_activity.load() < recent);
}

void server::implementation::close_all() {
  stopping = true;
  acceptor->close();
  timer->cancel();
  for (const auto& client : open.all()) client->stop();
}

/// A listener's network thread serves other listeners too, so a slow call must not run there.
void server::implementation::follow_up(std::function<void()> call) {
  if (owns_network) return call();
  // An exception ends the process here, where the crash report still shows who has thrown it.
  const auto task = [this, call = std::move(call)]() noexcept {
    call();
    --queued_follow_ups;
  };
  const std::lock_guard lock{handling_mutex};
  ++queued_follow_ups;
  try {
    // While calls wait on the network thread, a second thread would overlap with them.
    if (!handling && queued_follow_ups == 1) handling = start_handling_thread();
  } catch (const std::exception& e) {
    tell(std::string{"no thread for `afterwards` could be started: "} + e.what());
  }
  if (handling) asio::post(*handling, task);
  else asio::post(network->io(), task);
}

server::server(server_options options, handler handle)
    : impl_(std::make_unique<implementation>(std::move(options), std::move(handle))) {}

server::server(server_options options, later_handler handle)
    : impl_(std::make_unique<implementation>(std::move(options), handler{})) {
  impl_->handle_later = std::move(handle);
}

server::~server() { stop(); }

result<void> server::start() {
  implementation& me = *impl_;
  if (!me.bound.empty()) return error{errc::invalid, "an HTTP server can be started only once"};
  try {
    me.owns_network = me.owns_network || !me.network;
    if (!me.network) me.network = std::make_shared<tcp::network_thread>(nullptr);
  } catch (const bad_result& refused) {
    return refused.error();
  }
  const auto where = me.where_to_listen();
  if (!where) return where.error();
  if (me.tls) {
    std::vector<std::string> reports;
    if (auto usable = me.tls->open(reports); !usable)
      return error{errc::invalid, "cannot set up TLS for HTTP", {}, usable.error().why()};
    for (const std::string& one : reports) me.tell(one);
    me.tls_now();  // reports the expiry
  }
  me.acceptor.emplace(
      me.network->io(),
      wire::listener::events{
          [&me](int socket, std::string peer) { me.admit(unique_fd{socket}, std::move(peer)); },
          [&me](const std::string& what) { me.tell(what); }, [&me] { return me.may_accept(); }});
  if (const auto opened = me.acceptor->open(*where); !opened)
    return error{errc::failed,
                 "HTTP cannot listen on '" + me.options.address + "': the address is not free",
                 {},
                 opened.error().why()};
  me.bound = me.acceptor->address();
  me.timer.emplace(me.network->io());
  if (me.handle) me.handling = start_handling_thread();
  me.is_running = true;
  asio::post(me.network->io(), [&me] { me.acceptor->run(); });
  return {};
}

std::string server::address() const { return impl_->bound; }

void server::refuse_more() {
  implementation& me = *impl_;
  me.begin_stop();
  // A listener's workers keep reading until its network thread has closed the connections. Those
  // requests are answered, because a load balancer retries after a closed connection, but not
  // after a 503.
  const bool keeps_serving = me.is_running && !me.owns_network;
  if (keeps_serving) ++me.at_work;
  else me.refuses_requests = true;
  if (!me.is_running) return;
  asio::post(me.network->io(), [&me, keeps_serving] {
    me.acceptor->refuse_new();
    me.acceptor->close();
    for (const auto& client : me.open.all()) client->close_if_idle();
    me.refuses_requests = true;
    if (keeps_serving) --me.at_work;
  });
}

bool server::all_answered() const noexcept { return impl_->at_work == 0; }

void server::stop() {
  implementation& me = *impl_;
  if (!me.is_running) return;
  detail::require(!me.network->is_current() &&
                      !(me.handle && me.handling->get_executor().running_in_this_thread()),
                  "an HTTP server cannot be stopped by its own handler");
  // First, so that the answer to the caller that has stopped this node is sent before all is
  // closed.
  me.ending = true;
  me.refuses_requests = true;
  if (me.handle) me.handling->join();
  me.network->call([&me] { me.close_all(); });
  if (!me.handle && me.handling) me.handling->join();
  if (me.owns_network) me.network->stop();
  me.is_running = false;
}

server_counts server::counts() const {
  const auto& n = impl_->counted;
  return {n.connections.load(std::memory_order_relaxed), n.requests.load(std::memory_order_relaxed),
          n.refused.load(std::memory_order_relaxed), n.timeouts.load(std::memory_order_relaxed)};
}

}  // namespace coppice::http
