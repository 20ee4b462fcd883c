// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/assert.hpp>
#include <coppice/runtime/http/connection_private.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <netinet/tcp.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include <boost/asio/post.hpp>
#include <tuple>

namespace coppice::http {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr std::size_t max_surplus_connections = 64;
/// Without this limit, the kernel takes up to 4 MiB for a client that does not read. That memory
/// counts towards a cgroup's limit, but the server cannot see who holds it.
constexpr int kernel_unsent_bytes = 128 * 1024;

}  // namespace

std::string as_text(const tcp::endpoint& at) {
  const std::string host = at.address().to_string();
  return (at.address().is_v6() ? '[' + host + ']' : host) + ':' + std::to_string(at.port());
}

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

result<tcp::endpoint> server::implementation::where_to_listen() {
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
  tcp::resolver resolver{context};
  const auto found = resolver.resolve(at->host, at->port, tcp::resolver::passive, failed);
  if (failed || found.empty()) return refuse_it("its host is unknown: " + failed.message());
  const tcp::endpoint endpoint = *found.begin();
  loopback = endpoint.address().is_loopback();
  if (!loopback && !options.token && !options.tls && !options.for_anyone)
    return refuse_it(
        "any client that reaches this address could stop the node; give it a token or "
        "certificates, or listen on 127.0.0.1");
  return endpoint;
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
  is_accept_paused = !make_room_to_refuse();
  if (is_accept_paused) keep_time();
  return !is_accept_paused;
}

void server::implementation::admit(int descriptor) {
  error_code ignored;
  tcp::socket socket{context};
  socket.assign(protocol, descriptor, ignored);
  if (!socket.is_open()) return void(::close(descriptor));
  counted.connections.fetch_add(1, std::memory_order_relaxed);
  socket.set_option(tcp::no_delay{true}, ignored);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kernel_unsent_bytes,
               sizeof kernel_unsent_bytes);
  const bool is_surplus =
      open.size() - surplus.size() >= options.limits.connections && !make_room();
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
    socket.non_blocking(true, ignored);
    if (!tls) socket.write_some(asio::buffer(all), ignored);
    socket.shutdown(tcp::socket::shutdown_send, ignored);
    return;
  }
  const auto client = std::make_shared<connection>(*this, std::move(socket), is_surplus);
  if (is_surplus) surplus.insert(client.get());
  client->begin();
  keep_time();
}

/// False: new clients must wait in the kernel's backlog until a surplus connection is answered.
bool server::implementation::make_room_to_refuse() {
  if (surplus.size() < max_surplus_connections) return true;
  const auto answered = std::ranges::find_if(surplus, &connection::is_draining);
  if (answered == surplus.end()) return false;
  (*answered)->shared_from_this()->close();
  return true;
}

/// A client that waits for nothing loses its place: a client that keeps connections open, or opens
/// them to block others, must not keep the monitoring out.
bool server::implementation::make_room() {
  // A connection that has just been opened is idle too, but its request is about to arrive.
  const auto recently = server_clock::now() - std::chrono::seconds{1};
  const auto rank = [recently](const connection& c) {
    return std::tuple{!c.waiting() || c.since() > recently, c.since()};
  };
  std::shared_ptr<connection> oldest;
  for (const auto& client : open.all())
    if (client->is_replaceable(recently) && (!oldest || rank(*client) < rank(*oldest)))
      oldest = client;
  if (oldest) oldest->close();
  return oldest != nullptr;
}

/// Ticks while there is a connection, and no longer.
void server::implementation::keep_time() {
  if (keeping_time || stopping) return;
  keeping_time = true;
  timer.expires_after(server_clock::tick);
  timer.async_wait([this](error_code) {
    keeping_time = false;
    if (stopping) return;
    const auto now = server_clock::now();
    for (const auto& client : open.due(now)) {
      client->on_tick(now);
      client->plan_tick();
    }
    if (now >= next_credential_check && (tls || options.read_token)) {
      next_credential_check = now + wire::credential_check_interval;
      const auto current = tls ? tls_now() : nullptr;
      if (options.tls || options.read_token)
        for (const auto& client : open.all()) client->check_credentials(current);
    }
    if (std::exchange(is_accept_paused, false)) acceptor.run();
    if (open.size() > 0) keep_time();
  });
}

void server::implementation::close_all() {
  stopping = true;
  acceptor.close();
  timer.cancel();
  for (const auto& client : open.all()) client->close();
}

server::server(server_options options, handler handle)
    : impl_(std::make_unique<implementation>(std::move(options), std::move(handle))) {}

server::server(server_options options, later_handler handle)
    : impl_(std::make_unique<implementation>(std::move(options), handler{})) {
  impl_->handle_later = std::move(handle);
}

server::~server() { stop(); }

void server::limit_buffers(std::shared_ptr<detail::buffer_budget> budget,
                           std::function<void(const std::string&)> on_released) {
  impl_->budget = std::move(budget);
  impl_->on_released = std::move(on_released);
}

result<void> server::start() {
  implementation& me = *impl_;
  if (!me.bound.empty()) return error{errc::invalid, "an HTTP server can be started only once"};
  const auto where = me.where_to_listen();
  if (!where) return where.error();
  if (me.tls) {
    std::vector<std::string> reports;
    if (auto usable = me.tls->open(reports); !usable)
      return error{errc::invalid, "cannot set up TLS for HTTP", {}, usable.error().why()};
    for (const std::string& one : reports) me.tell(one);
    me.tls_now();  // reports the expiry
  }
  if (const auto opened = me.acceptor.open(as_text(*where)); !opened)
    return error{errc::failed,
                 "HTTP cannot listen on '" + me.options.address + "': the address is not free",
                 {},
                 opened.error().why()};
  me.protocol = where->protocol();
  me.bound = me.acceptor.address();
  me.office->context = &me.context;
  me.acceptor.run();
  // Signals are for the thread that waits for them.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  me.handling = std::make_unique<boost::asio::thread_pool>(1);
  me.thread = std::thread{[&me] { me.context.run(); }};
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return {};
}

std::string server::address() const { return impl_->bound; }

void server::refuse_more() {
  implementation& me = *impl_;
  me.ending = true;
  asio::post(me.context, [&me] {
    me.acceptor.close();
    for (const auto& client : me.open.all())
      if (client->waiting()) client->close();
      else client->end_stream();
  });
}

bool server::all_answered() const noexcept { return impl_->at_work == 0; }

void server::stop() {
  implementation& me = *impl_;
  if (!me.thread.joinable()) return;
  detail::require(me.thread.get_id() != std::this_thread::get_id() &&
                      !me.handling->get_executor().running_in_this_thread(),
                  "an HTTP server cannot be stopped by its own handler");
  // First, so that the answer to the caller that has stopped this node is sent before all is
  // closed.
  me.ending = true;
  me.handling->join();
  {
    std::lock_guard lock{me.office->guard};
    me.office->context = nullptr;
  }
  asio::post(me.context, [&me] { me.close_all(); });
  me.thread.join();
}

server_counts server::counts() const {
  const auto& n = impl_->counted;
  return {n.connections.load(std::memory_order_relaxed), n.requests.load(std::memory_order_relaxed),
          n.refused.load(std::memory_order_relaxed), n.timeouts.load(std::memory_order_relaxed)};
}

}  // namespace coppice::http
