// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/dialler_private.hpp>

#include <coppice/actors/detail/deadline.hpp>

#include <boost/asio/post.hpp>

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace coppice::wire {

namespace {

/// A lookup that fails after this long has timed out. The error code does not tell, because glibc
/// may report an outage as a missing name.
constexpr std::chrono::seconds shortest_dns_timeout{1};
/// An address gets at least this fraction of the remaining time, so that a distant host with many
/// addresses can still answer.
constexpr std::size_t max_time_shares = 4;

/// A port in the range from which the system takes ports for the ones who connect can, when nobody
/// listens there, be connected to itself.
bool connected_to_itself(int socket) {
  const socket_address own = own_address(socket), peer = peer_address(socket);
  return own.family() != AF_UNIX && own.length == peer.length &&
         std::memcmp(&own.bytes, &peer.bytes, own.length) == 0;
}

/// Whether a connection has come about, or has failed.
bool decided(int socket) {
  pollfd one{.fd = socket, .events = POLLOUT, .revents = 0};
  return ::poll(&one, 1, 0) > 0;
}

}  // namespace

/// One thread for each host, because a look-up can neither be made to not wait nor be called off.
/// It may outlive the dialler.
struct dialler::look_ups {
  std::mutex guard;
  dialler* of;

  explicit look_ups(dialler* owner) : of(owner) {}

  static void run(const std::shared_ptr<look_ups>& self, const place& where) {
    std::thread{[self, where, resolve = self->of->options_.resolve] {
      const auto began = clock::now();
      auto addresses = resolve(where);
      const bool was_answered = addresses || clock::now() - began < shortest_dns_timeout;
      std::lock_guard lock{self->guard};
      if (!self->of) return;
      boost::asio::post(self->of->io_, [self, host = where.host, addresses, was_answered] {
        if (!self->of) return;
        self->of->queue_.on_finished(host, was_answered);
        self->of->found(host, addresses);
        self->of->start_lookups();
      });
    }}.detach();
  }
};

struct dialler::attempt {
  std::string peer, address;
  place where;
  std::chrono::milliseconds deadline{};
  clock::time_point until;       // of all
  clock::time_point this_until;  // of the present candidate
  std::vector<socket_address> candidates;
  std::size_t next = 0;
  std::optional<boost::asio::posix::stream_descriptor> socket;
  bool again = false;  // the listener's queue was full
  bool over = false, refused = true;
  std::string why;
  std::list<attempt_ptr>::iterator in_dials;
  std::optional<attempts_by_host::iterator> in_unresolved;
};

dialler::dialler(boost::asio::io_context& io, events to, dial_options options)
    : io_(io),
      to_(std::move(to)),
      options_(std::move(options)),
      queue_(options_.lookups),
      look_ups_(std::make_shared<look_ups>(this)) {}

dialler::~dialler() {
  std::lock_guard lock{look_ups_->guard};
  look_ups_->of = nullptr;
}

void dialler::dial(std::string peer, std::string address, std::chrono::milliseconds deadline) {
  auto a = std::make_shared<attempt>();
  a->peer = std::move(peer);
  a->address = std::move(address);
  a->deadline = deadline;
  a->until = detail::time_after(deadline);
  a->in_dials = dials_.insert(dials_.end(), a);
  const auto where = parse_place(a->address);
  if (!where) return failed(a, false, where.error().why()->what);
  a->where = *where;
  if (auto addresses = look_up(a->where, true)) {
    a->candidates = std::move(*addresses);
    return connect_next(a);
  }
  a->in_unresolved = unresolved_.emplace(a->where.host, a);
  queue_.add(a->where.host);
  start_lookups();
  if (!options_.queues_lookups && queue_.is_waiting(a->where.host))
    failed(a, false, "too many other hosts are being looked up");
}

void dialler::start_lookups() {
  while (const std::optional<std::string> host = queue_.next()) {
    try {
      look_ups::run(look_ups_, unresolved_.find(*host)->second->where);
      queue_.on_started(*host);
    } catch (const std::system_error& e) {
      if (options_.queues_lookups && queue_.running() > 0) return;  // until one of those ends
      found(*host, error{errc::failed, std::string{"no thread to look up the host: "} + e.what()});
    }
  }
}

void dialler::leave_lookup(attempt& a) {
  if (!a.in_unresolved) return;
  unresolved_.erase(*a.in_unresolved);
  a.in_unresolved.reset();
  if (!unresolved_.contains(a.where.host)) queue_.cancel(a.where.host);
}

void dialler::found(const std::string& host, const result<std::vector<socket_address>>& addresses) {
  std::vector<attempt_ptr> present;
  for (auto [at, end] = unresolved_.equal_range(host); at != end; ++at)
    present.push_back(at->second);
  for (const attempt_ptr& a : present) {
    if (a->over) continue;
    leave_lookup(*a);
    if (!addresses) {
      failed(a, false, addresses.error().why()->what);
      continue;
    }
    a->candidates = *addresses;
    a->candidates.resize(std::min(addresses->size(), options_.max_addresses));
    // Dials to several ports of the host share the look-up.
    const auto port =
        static_cast<in_port_t>(htons(static_cast<std::uint16_t>(std::stoul(a->where.port))));
    for (socket_address& one : a->candidates) {
      if (one.family() == AF_INET) reinterpret_cast<sockaddr_in*>(&one.bytes)->sin_port = port;
      else reinterpret_cast<sockaddr_in6*>(&one.bytes)->sin6_port = port;
    }
    connect_next(a);
  }
}

void dialler::connect_next(const attempt_ptr& a) {
  a->again = false;
  while (a->next < a->candidates.size())
    if (begin_connect(a)) return;
  failed(a, a->refused, a->why);
}

/// True: it is under way, or over. False: on to the next candidate.
bool dialler::begin_connect(const attempt_ptr& a) {
  const socket_address& to = a->candidates[a->next];
  const int socket = ::socket(to.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (socket < 0) {
    missed(*a, errno);
    return false;
  }
  a->socket.emplace(io_, socket);
  if (const auto admitted = options_.admit ? options_.admit(socket) : result<void>{}; !admitted) {
    failed(a, false, admitted.error().why()->what);
    return true;
  }
  const auto now = clock::now();
  const std::size_t shares = std::min(a->candidates.size() - a->next, max_time_shares);
  a->this_until = now + (a->until - now) / static_cast<int>(shares);
  if (::connect(socket, to.get(), to.length) == 0) {
    connected(a);
    return true;
  }
  const int code = errno;
  if (code == EINPROGRESS) {
    a->socket->async_wait(boost::asio::posix::stream_descriptor::wait_write,
                          [this, a](const boost::system::error_code& called_off) {
                            if (!called_off && !a->over && a->socket) connectable(a);
                          });
    return true;
  }
  if (code == EAGAIN && to.family() == AF_UNIX) {
    a->socket.reset();
    a->again = true;
    return true;
  }
  missed(*a, code);
  return false;
}

void dialler::connectable(const attempt_ptr& a) {
  int code = 0;
  socklen_t length = sizeof code;
  if (::getsockopt(a->socket->native_handle(), SOL_SOCKET, SO_ERROR, &code, &length) != 0)
    code = errno;
  if (code == 0) return connected(a);
  missed(*a, code);
  connect_next(a);
}

void dialler::missed(attempt& a, int code) {
  a.socket.reset();
  const std::string to = to_string(a.candidates[a.next]);
  const bool refused =
      code == ECONNREFUSED || (code == ENOENT && a.candidates[a.next].family() == AF_UNIX);
  a.refused &= refused;
  a.why = refused ? "nothing is listening at " + to
                  : "no connection to " + to + ": " + std::generic_category().message(code);
  ++a.next;
}

void dialler::connected(const attempt_ptr& a) {
  if (connected_to_itself(a->socket->native_handle())) {
    missed(*a, ECONNREFUSED);
    return connect_next(a);
  }
  const int socket = a->socket->release();
  a->socket.reset();
  a->over = true;
  std::string address = to_string(a->candidates[a->next]);
  dials_.erase(a->in_dials);
  to_.connected(socket, std::move(a->peer), std::move(address));
}

void dialler::failed(const attempt_ptr& a, bool refused, const std::string& why) {
  if (std::exchange(a->over, true)) return;
  a->socket.reset();
  leave_lookup(*a);
  dials_.erase(a->in_dials);
  to_.failed(a->peer, refused, why);
}

std::string dialler::timeout_reason(const attempt& a) const {
  const std::string late = " within " + std::to_string(a.deadline.count()) + " ms";
  // The resolved address reveals an outdated DNS answer.
  if (!a.in_unresolved) return "no connection to " + to_string(a.candidates[a.next]) + late;
  if (!queue_.is_waiting(a.where.host))
    return "the host '" + a.where.host + "' was not found" + late;
  return "the lookup of the host '" + a.where.host + "' could not start" + late + ", because " +
         std::to_string(queue_.running()) +
         " other lookups are waiting for DNS; check the name servers";
}

void dialler::time(clock::time_point now) {
  std::vector<attempt_ptr> due;
  for (const attempt_ptr& a : dials_)
    if (a->again || now >= (a->socket ? a->this_until : a->until)) due.push_back(a);
  for (const attempt_ptr& a : due) {
    // What is decided and has not been looked at yet is not late: it is looked at next.
    if (a->over || (a->socket && decided(a->socket->native_handle()))) continue;
    if (now >= a->until) {
      failed(a, false, timeout_reason(*a));
    } else if (a->again) {
      connect_next(a);
    } else {
      missed(*a, ETIMEDOUT);
      connect_next(a);
    }
  }
}

void dialler::stop(const std::string& why) {
  const std::vector<attempt_ptr> present{dials_.begin(), dials_.end()};
  for (const attempt_ptr& a : present) failed(a, false, why);
}

}  // namespace coppice::wire
