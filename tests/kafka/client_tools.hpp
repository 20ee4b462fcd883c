// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/kafka_private.hpp>

#include <doctest/doctest.h>
#include <librdkafka/rdkafka.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <map>
#include <mutex>
#include <random>
#include <set>

#include "eventually.hpp"
#include "folders.hpp"
#include "skip.hpp"

/// Drives the Kafka engine directly, against the mock cluster or the one in KAFKA_BOOTSTRAP.
namespace kafka_tools {

using namespace std::chrono_literals;
using errc = coppice::errc;
using coppice::detail::partitioned_broker;
using tools::eventually;

/// Kafka's numbers for the requests in which tests inject errors.
enum api_key { produce = 0, fetch = 1, offset_commit = 8, offset_fetch = 9, join_group = 11 };

/// For conditions that poll, consume or publish.
inline constexpr tools::wait_options broker_polling{.interval = 5ms};

inline bool contains(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

inline char* real_bootstrap() {
  char* const list = std::getenv("KAFKA_BOOTSTRAP");  // NOLINT(concurrency-mt-unsafe)
  return list && *list ? list : nullptr;
}

/// Reports the test case as skipped if the cluster is real.
inline bool lacks_mock() {
  if (real_bootstrap()) skip_test("it needs the commands of the mock cluster");
  return real_bootstrap() != nullptr;
}

/// A `kafka_mock` process with one topic.
class cluster {
 public:
  explicit cluster(int partitions) {
    int ends[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
    socket_ = ends[0];
    const timeval limit{100, 0};
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO})
      ::posix_spawn_file_actions_adddup2(&files, ends[1], stream);
    std::string program = build_path("tests/kafka/kafka_mock");
    char real[] = "--real";
    char* const arguments[] = {program.data(), real_bootstrap() ? real : nullptr, real_bootstrap(),
                               nullptr};
    const int failure =
        ::posix_spawn(&process_, program.c_str(), &files, nullptr, arguments, environ);
    ::posix_spawn_file_actions_destroy(&files);
    ::close(ends[1]);
    REQUIRE(failure == 0);
    url = "kafka://" + read_line();
    command("topic " + topic + ' ' + std::to_string(partitions));
  }
  ~cluster() {
    ::close(socket_);
    ::waitpid(process_, nullptr, 0);
  }
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  void command(const std::string& line) {
    INFO(line);
    REQUIRE(::send(socket_, (line + '\n').data(), line.size() + 1, MSG_NOSIGNAL) > 0);
    REQUIRE(read_line() == "ok");
  }
  void fail(api_key request, rd_kafka_resp_err_t code, int count) {
    command("fail " + std::to_string(request) + ' ' + std::to_string(code) + ' ' +
            std::to_string(count));
  }
  /// See `answer` in mock_cluster.cpp.
  void answer(int broker, rd_kafka_resp_err_t code, std::chrono::milliseconds delay, int count) {
    command("answer " + std::to_string(broker) + ' ' + std::to_string(code) + ' ' +
            std::to_string(delay.count()) + ' ' + std::to_string(count));
  }
  /// Of the mock's broker 1.
  std::uint16_t first_port() const {
    return static_cast<std::uint16_t>(std::stoi(url.substr(url.rfind(':', url.find(',')) + 1)));
  }
  void clear(api_key request) { command("clear " + std::to_string(request)); }
  void set_topic_error(rd_kafka_resp_err_t code) {
    command("topic-error " + topic + ' ' + std::to_string(code));
  }

  const std::string topic = "coppice-test-" + std::to_string(std::random_device{}());
  std::string url;

 private:
  std::string read_line() const {
    std::string line;
    for (char c = 0; ::read(socket_, &c, 1) == 1 && c != '\n';) line += c;
    return line;
  }

  pid_t process_ = 0;
  int socket_ = -1;
};

/// An engine object, and everything that it has reported.
class client {
 public:
  explicit client(const cluster& at, coppice::queue_config config = {}) {
    config.url = at.url;
    // The mock's rebalances take almost a session timeout. Kafka accepts none below 6 s.
    config.properties.push_back(real_bootstrap() ? "session.timeout.ms=6000"
                                                 : "session.timeout.ms=3000");
    config.properties.emplace_back("heartbeat.interval.ms=300");
    owner_ = coppice::detail::make_kafka(config, at.topic, [this](auto, const std::string& why) {
      const std::lock_guard lock{mutex_};
      health_.push_back(why);
    });
    broker = owner_->partitioned();
  }

  /// Fetches, and finishes a revocation at once unless `holds_revocations`.
  void step(std::size_t most = 1'000) {
    auto got = broker->fetch(most);
    CHECK(got.records.size() <= most);
    for (const auto& at : got.assigned) CHECK(owned.emplace(at.partition, at.offset).second);
    losses.insert(losses.end(), got.losses.begin(), got.losses.end());
    log_starts.insert(log_starts.end(), got.log_starts.begin(), got.log_starts.end());
    for (auto& r : got.records) {
      if (!owned.contains(r.partition)) FAIL("a record of a partition that is not assigned");
      records.push_back(std::move(r));
    }
    if (!got.trouble.empty()) trouble = got.trouble;
    revoked.insert(got.revoked.begin(), got.revoked.end());
    lost = lost || got.lost;
    if (!revoked.empty() && !holds_revocations) finish_revocation();
  }
  void finish_revocation() {
    if (drops_revoked_records)
      std::erase_if(records, [this](const auto& r) { return revoked.contains(r.partition); });
    for (const std::int32_t partition : std::exchange(revoked, {})) owned.erase(partition);
    broker->finish_revocation();
  }
  bool steps_until(const std::function<bool()>& condition, std::size_t most = 1'000) {
    const auto holds_after_step = [&] {
      step(most);
      return condition();
    };
    return eventually(holds_after_step, broker_polling);
  }
  void join(std::size_t partitions) {
    broker->subscribe(true);
    REQUIRE(steps_until([&] { return owned.size() == partitions; }));
  }
  void read(std::size_t count) {
    REQUIRE(steps_until([&] { return records.size() >= count; }));
  }

  /// Returns the number of the publish.
  std::uint64_t publish(const std::string& body, const partitioned_broker::headers& with = {}) {
    const auto sent = broker->publish(++published_, body, with);
    REQUIRE_MESSAGE(sent.has_value(), sent.error().message());
    return published_;
  }
  /// Waits for the outcome of all publishes, and returns their failures.
  std::vector<partitioned_broker::failure> flush() {
    std::vector<partitioned_broker::failure> failed;
    const auto count_ended = [&] {
      const auto got = broker->poll().value();
      ended_ += got.kept.size() + got.failed.size();
      warnings += got.warning;
      failed.insert(failed.end(), got.failed.begin(), got.failed.end());
      return ended_;
    };
    REQUIRE(tools::eventually_equals(count_ended, published_, broker_polling));
    return failed;
  }
  /// Publishes numbered records, each with one of `keys` keys.
  void fill(int count, int keys = 100, std::size_t padding = 0) {
    for (int i = 0; i < count; ++i)
      publish(std::to_string(i) + std::string(padding, ' '), {.key = std::to_string(i % keys)});
    REQUIRE(flush().empty());
  }

  /// Waits until the listener's latest reason contains `part`; "" waits for `available`.
  bool reports(const char* part) {
    const auto is_reported = [&] {
      step();
      const auto all = health();
      return !all.empty() && (*part ? contains(all.back(), part) : all.back().empty());
    };
    const bool found = eventually(is_reported, broker_polling);
    if (!found && !health().empty()) MESSAGE("the latest report: " << health().back());
    return found;
  }
  std::vector<std::string> health() const {
    const std::lock_guard lock{mutex_};
    return health_;
  }

  partitioned_broker* broker = nullptr;
  std::map<std::int32_t, std::int64_t> owned;  ///< with the offsets of their assignment
  std::set<std::int32_t> revoked;
  std::vector<partitioned_broker::record> records;
  std::vector<partitioned_broker::loss> losses;
  std::vector<partitioned_broker::position> log_starts;
  std::string trouble, warnings;
  bool holds_revocations = false, drops_revoked_records = false, lost = false;

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> health_;
  std::uint64_t published_ = 0, ended_ = 0;
  std::shared_ptr<coppice::detail::event_broker> owner_;
};

}  // namespace kafka_tools
