// SPDX-License-Identifier: BSD-3-Clause
#include "redis_reference.hpp"

#include "rows.hpp"
#include "service_workload.hpp"

#include <hiredis/hiredis.h>
#include <sys/epoll.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <functional>
#include <future>
#include <limits>
#include <memory>
#include <random>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

namespace coppice::bench {

namespace {

constexpr const char* host = "127.0.2.1";
constexpr int reply_timeout_s = 10;

using reply_ptr = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

/// A blocking connection that can pipeline commands.
class redis_connection {
 public:
  explicit redis_connection(std::uint16_t port) : context_(redisConnect(host, port), &redisFree) {
    if (is_open()) redisSetTimeout(context_.get(), {reply_timeout_s, 0});
  }

  bool is_open() const { return context_ && context_->err == 0; }
  int socket() const { return context_->fd; }

  template <class... Arguments>
  void append(const char* format, Arguments... arguments) {
    check(redisAppendCommand(context_.get(), format, arguments...));
  }
  void flush() {
    for (int done = 0; done == 0;) check(redisBufferWrite(context_.get(), &done));
  }
  /// Sends the appended commands, and returns the next reply.
  reply_ptr reply() {
    void* raw = nullptr;
    check(redisGetReply(context_.get(), &raw));
    reply_ptr next{static_cast<redisReply*>(raw), &freeReplyObject};
    if (next->type == REDIS_REPLY_ERROR)
      throw std::runtime_error(std::string{"Redis: "} + next->str);
    return next;
  }

 private:
  void check(int status) const {
    if (status != REDIS_OK) throw std::runtime_error(std::string{"Redis: "} + context_->errstr);
  }

  std::unique_ptr<redisContext, decltype(&redisFree)> context_;
};

/// Keeps one command in flight on each connection for one sample. Returns the number of replies.
std::uint64_t closed_loop(std::uint16_t port, unsigned callers, const char* command_with_key) {
  std::minstd_rand random{workload::seed};
  const auto send = [&](redis_connection& connection) {
    connection.append(command_with_key, static_cast<unsigned>(random() % workload::keys));
    connection.flush();
  };
  const int poller = ::epoll_create1(EPOLL_CLOEXEC);
  std::vector<redis_connection> connections;
  for (unsigned i = 0; i < callers; ++i) {
    if (!connections.emplace_back(port).is_open())
      throw std::runtime_error("cannot connect to Redis");
    epoll_event readable{.events = EPOLLIN, .data = {.u32 = i}};
    ::epoll_ctl(poller, EPOLL_CTL_ADD, connections.back().socket(), &readable);
  }
  const stopwatch watch;
  for (redis_connection& connection : connections) send(connection);
  std::uint64_t replies = 0;
  std::array<epoll_event, workload::callers> events{};
  for (unsigned active = callers; active > 0;) {
    const int ready = ::epoll_wait(poller, events.data(), static_cast<int>(events.size()),
                                   reply_timeout_s * 1'000);
    if (ready <= 0) throw std::runtime_error("Redis does not reply");
    const bool ended = std::chrono::duration<double>{watch.seconds()} >= workload::sample;
    for (const epoll_event& event : std::span{events}.first(static_cast<std::size_t>(ready))) {
      redis_connection& connection = connections[event.data.u32];
      connection.reply();
      ++replies;
      if (ended) --active;
      else send(connection);
    }
  }
  ::close(poller);
  return replies;
}

/// Applies the stream's messages until `total` are applied.
void consume(std::uint16_t port, const std::atomic<std::uint64_t>& total) {
  redis_connection connection{port};
  if (!connection.is_open()) throw std::runtime_error("cannot connect to Redis");
  for (std::uint64_t applied = 0; applied < total;) {
    connection.append("XREADGROUP GROUP counters one COUNT 512 BLOCK 1 STREAMS jobs >");
    const reply_ptr streams = connection.reply();
    if (streams->type != REDIS_REPLY_ARRAY) continue;
    const redisReply& messages = *streams->element[0]->element[1];
    connection.append("MULTI");
    for (const redisReply* message : std::span{messages.element, messages.elements}) {
      connection.append("INCR queued/%s", message->element[1]->element[1]->str);
      connection.append("XACK jobs counters %s", message->element[0]->str);
    }
    connection.append("EXEC");
    for (std::size_t i = 0; i < 2 * messages.elements + 2; ++i) connection.reply();
    applied += messages.elements;
  }
}

/// Debian's package `redis-server` would start a system service, so `./dev bench` installs only
/// `redis-tools`. That contains the same binary, which chooses its role by its name.
std::string server_program(const scratch& folder) {
  if (in_path("redis-server")) return "redis-server";
  const std::filesystem::path link = folder.path / "redis-server";
  std::filesystem::create_symlink("/usr/bin/redis-check-rdb", link);
  return link;
}

}  // namespace

redis_reference::redis_reference()
    : port_(free_port(host)),
      server_({server_program(folder_), "--bind", host, "--port", std::to_string(port_), "--dir",
               folder_.path, "--save", "", "--appendonly", "yes", "--appendfsync", "always",
               "--auto-aof-rewrite-percentage", "0"}) {
  await_start("Redis (Debian: redis-tools)", [this] { return redis_connection{port_}.is_open(); });
  redis_connection setup{port_};
  setup.append("XGROUP CREATE jobs counters $ MKSTREAM");
  setup.reply();
}

double redis_reference::increments_per_second(unsigned callers) const {
  const stopwatch watch;
  const std::uint64_t replies = closed_loop(port_, callers, "INCR small/%u");
  return static_cast<double>(replies) / watch.seconds();
}

queue_sample redis_reference::queued_increments() const {
  const double disk_before = server_.disk_bytes();
  const stopwatch watch;
  std::atomic<std::uint64_t> total{std::numeric_limits<std::uint64_t>::max()};
  auto consumer = std::async(std::launch::async, consume, port_, std::cref(total));
  try {
    total = closed_loop(port_, workload::callers, "XADD jobs * of %u");
  } catch (...) {
    total = 0;  // ends the consumer
    throw;
  }
  consumer.get();
  const auto messages = static_cast<double>(total);
  return {messages / watch.seconds(), (server_.disk_bytes() - disk_before) / messages / 1'000};
}

}  // namespace coppice::bench
