// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket_registry_private.hpp>

#include <coppice/actors/detail/notify_private.hpp>
#include <coppice/runtime/tcp/asio_network_private.hpp>
#include <coppice/runtime/tcp/connect_attempt_private.hpp>
#include <coppice/runtime/tcp/descriptor_reserve_private.hpp>
#include <coppice/runtime/tcp/memory_network_private.hpp>
#include <coppice/runtime/tcp/network_thread_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>

namespace coppice::detail {

namespace {

struct socket_tick {
  using runtime_only = void;
};
struct network_task {
  using runtime_only = void;
  std::function<void()> run;
};

/// Gives the registry a timer, and in virtual time takes the place of the network's thread.
class socket_service final : public actor<socket_tick, network_task, tcp::connect_request> {
 public:
  explicit socket_service(socket_registry* sockets) : sockets_(*sockets) {}

  void on(const socket_tick&) {
    if (sockets_.on_tick()) send_after("tick", milliseconds{100}, socket_tick{});
  }
  void on(const network_task& task) { task.run(); }
  void on(const tcp::connect_request& r, reply_slot<tcp::socket> reply) {
    r.attempt->start(std::move(reply));
  }

 private:
  socket_registry& sockets_;
};

void require_running(const core& home) {
  if (home.stop_deadline != 0)
    throw bad_result{error{errc::stopped, "no socket can be opened while the system stops"}};
}

using buffer_user = std::pair<tcp::socket_core::usage, tcp::socket_ptr>;

/// Linux allows all its TCP buffers about as much.
std::size_t max_spare_bytes() {
  static const auto bytes =
      static_cast<std::size_t>(::sysconf(_SC_PHYS_PAGES) / 10 * ::sysconf(_SC_PAGESIZE));
  return bytes;
}

/// Small buffers stay, because one read fills them while a handler is busy. So do the newest,
/// because a healthy peer empties its buffers quickly. Spare output counts once it has stalled.
void limit_buffers(std::vector<buffer_user> users) {
  const auto rank = [](const buffer_user& x) {
    return std::tuple{x.first.bytes > std::size_t{128} * 1024, x.first.is_stalled, -x.first.since};
  };
  std::stable_sort(users.begin(), users.end(),
                   [&](const buffer_user& a, const buffer_user& b) { return rank(a) < rank(b); });
  std::map<std::string_view, std::size_t> by_listener;
  std::size_t spare_left = max_spare_bytes();
  for (const auto& [used, socket] : users) {
    const std::size_t spare = used.is_stalled ? 0 : std::min(used.spare_bytes, spare_left);
    std::size_t& total = by_listener[used.profile->listener_path];
    if (total + used.bytes - spare > used.profile->max_buffered_bytes) {
      socket->abort(tcp::close_reason::buffer_limit, "the listener exceeds `max_buffered_bytes`");
      continue;
    }
    total += used.bytes - spare;
    spare_left -= spare;
  }
}

}  // namespace

socket_registry& socket_registry::of(core& home) {
  node_context& context = context_of(home);
  socket_registry& registry = context.get_or_create(context.sockets);
  const std::lock_guard lock{registry.start_mutex_};
  if (!registry.home_) registry.start(home);
  return registry;
}

std::shared_ptr<tcp::network_thread> socket_registry::thread_of(core& home) {
  node_context& context = context_of(home);
  socket_registry& registry = context.get_or_create(context.sockets);
  const std::lock_guard lock{registry.start_mutex_};
  registry.start_thread(home);
  return registry.thread_;
}

void socket_registry::start_thread(core& home) {
  if (thread_) return;
  require_running(home);
  thread_ = std::make_shared<tcp::network_thread>(&home);
  home.at_stop.add(this, [this] { flush_at_stop(); });
}

void socket_registry::start(core& home) {
  require_running(home);
  if (!home.has_virtual_time()) start_thread(home);
  const auto post = [this](std::function<void()> task) {
    notify(*service_, network_task{std::move(task)});
  };
  if (home.has_virtual_time()) network_ = std::make_unique<tcp::memory_network>(post);
  else network_ = tcp::make_asio_network(thread_);
  home_ = &home;
  factory<socket_service, socket_registry*> arguments{{this}};
  service_ =
      make_cell(home, actor_type_of<socket_service>,
                {&factory_type_of<socket_service, socket_registry*>, &arguments}, "coppice.tcp",
                {.capacity = lane::max_capacity, .ends_with_incarnation = true}, nullptr, 0);
  home.start_root(service_);
  following_ = drain_board::of(home).follow([this](bool) {
    for (const tcp::socket_ptr& socket : sockets_.all()) socket->check_drain();
  });
}

tcp::socket_ptr socket_registry::open(std::shared_ptr<tcp::socket_profile> profile,
                                      std::unique_ptr<tcp::transport> link, tick handshake_deadline,
                                      tcp::socket_core::handshake_handler then) {
  auto socket =
      std::make_shared<tcp::socket_core>(++last_number_, std::move(profile), placeless_,
                                         std::move(link), handshake_deadline, std::move(then));
  {
    const std::lock_guard lock{mutex_};
    if (sockets_.size() == 0) notify(*service_, socket_tick{});
    socket->enter(sockets_);
  }
  socket->check_drain();
  return socket;
}

bool socket_registry::on_tick() {
  std::vector<tcp::socket_ptr> due;
  {
    const std::lock_guard lock{mutex_};
    due = sockets_.due(home_->clock.now());
    for (const tcp::socket_ptr& socket : due)
      if (socket->has_retired()) sockets_.remove(socket->alarm());
    if (sockets_.size() == 0) return false;
  }
  std::ranges::sort(due, {}, &tcp::socket_core::number);  // `limit_buffers` spares the older ones
  std::vector<buffer_user> users;
  for (const tcp::socket_ptr& socket : due)
    if (auto used = socket->on_tick(); used.profile) users.emplace_back(std::move(used), socket);
  limit_buffers(std::move(users));
  if (placeless_ > 0 && !home_->has_virtual_time() && tcp::are_descriptors_short())
    for (const tcp::socket_ptr& socket : sockets_.all()) socket->hurry_if_placeless();
  return true;
}

void socket_registry::flush_at_stop() {
  constexpr tick rest_of_stop_ms = 100;
  for (const tcp::socket_ptr& socket : sockets_.all()) socket->close_at_stop();
  while (home_ && on_tick() && home_->clock.read() + rest_of_stop_ms < home_->stop_deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds{5});
  close_all();
}

/// All actors have ended.
void socket_registry::close_all() {
  if (thread_) thread_->stop();
  for (const tcp::socket_ptr& socket : sockets_.all()) {
    socket->abort(tcp::close_reason::closed, {});
    socket->detach();
  }
  network_.reset();
}

}  // namespace coppice::detail
