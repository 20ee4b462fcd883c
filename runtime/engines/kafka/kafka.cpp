// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/kafka_private.hpp>

#include <coppice/runtime/engines/kafka/consumer_private.hpp>
#include <coppice/runtime/engines/kafka/monitor_private.hpp>
#include <coppice/runtime/engines/kafka/producer_private.hpp>

#include <thread>
#include <utility>

namespace coppice::detail::kafka {

namespace {

/// From the start of a shutdown: for leaving the group, and for the end of all threads.
constexpr std::chrono::milliseconds leave_deadline{1'500}, shutdown_deadline{2'000};
/// Between attempts to create the handles, which fail if a file or the password is unreadable.
constexpr std::chrono::seconds session_retry{2};

/// The two handles and the monitor's thread.
class session {
 public:
  /// `to` must outlive the session.
  session(const queue_config& to, const handle& client, store::availability_listener listener)
      : monitor_(std::make_shared<monitor>(to, client, std::move(listener))),
        consumer_(std::in_place, client.get(), to, *monitor_),
        producer_(std::in_place, to, *monitor_),
        thread_([self = monitor_] { self->run(); }) {}
  ~session() {
    const auto begin = clock::now();
    monitor_->changes().cancel();
    producer_.reset();
    consumer_->close(begin + leave_deadline);
    consumer_.reset();
    // librdkafka cannot interrupt a name lookup. The thread owns all that it still uses.
    if (monitor_->stop(begin + shutdown_deadline)) thread_.join();
    else thread_.detach();
  }
  session(const session&) = delete;
  session& operator=(const session&) = delete;

  monitor& watcher() const noexcept { return *monitor_; }
  consumer& consuming() noexcept { return *consumer_; }
  producer& producing() noexcept { return *producer_; }

 private:
  const std::shared_ptr<monitor> monitor_;
  std::optional<consumer> consumer_;
  std::optional<producer> producer_;
  std::thread thread_;
};

class broker final : public partitioned_broker {
 public:
  broker(queue_config to, store::availability_listener listener)
      : config_(std::move(to)), listener_(std::move(listener)) {}

  void attach_names(const std::string& names) override { names_ = names; }
  result<void> open(std::uint32_t) override {
    if (start()) session_->producing().drop_unsent();
    if (const auto why = outage()) return *why;
    return {};
  }
  result<void> publish(std::uint64_t number, const std::string& body,
                       const headers& with) override {
    if (!start()) return *start_failure_;
    return session_->producing().publish(number, body, names_, with);
  }
  result<incoming> poll() override { return start() ? session_->producing().poll() : incoming{}; }
  void wait(std::function<void()> then) override {
    if (session_) session_->watcher().changes().wait(std::move(then));
  }
  void forget() override {
    session_.reset();
    subscribed_ = false;
  }

  std::optional<error> outage() const override {
    return session_ ? session_->watcher().outage() : start_failure_;
  }
  std::string stream() const override {
    return config_.topic + '/' + std::to_string(config_.generation);
  }
  std::optional<std::uint64_t> lag() const override {
    return session_ ? session_->watcher().lag() : std::nullopt;
  }
  std::chrono::milliseconds stalled_for(bool with_unread) const override {
    return session_ ? session_->watcher().stalled_for(with_unread) : std::chrono::milliseconds{};
  }
  std::string stall_cause(bool with_unread) const override {
    return session_ ? session_->watcher().stall_cause(with_unread) : std::string{};
  }

  void subscribe(bool joins) override {
    subscribed_ = joins;
    if (session_ || (joins && start())) session_->consuming().subscribe(joins);
  }
  fetched fetch(std::size_t most) override {
    return start() ? session_->consuming().fetch(most) : fetched{};
  }
  void pause(std::int32_t partition, bool paused) override {
    if (session_) session_->consuming().pause(partition, paused);
  }
  void seek(const position& to) override {
    if (session_) session_->consuming().seek(to);
  }
  void commit(const std::vector<position>& offsets) override {
    if (session_) session_->consuming().commit(offsets);
  }
  void finish_revocation() override {
    if (session_) session_->consuming().finish_revocation();
  }
  void report_stalled(const std::string& why) override {
    if (session_) session_->watcher().update([&](health& h) { h.stalled(why); });
  }

 private:
  result<handle> checked_consumer() const {
    // A program can build its configuration without the cluster file's checks.
    if (const auto mistakes = check_properties(config_); !mistakes.empty())
      return error{errc::invalid, "queue.properties " + mistakes.front()};
    return connect(config_, RD_KAFKA_CONSUMER);
  }

  /// Whether there is a session now.
  bool start() {
    if (session_) return true;
    if (start_failure_ && clock::now() < next_start_) return false;
    auto client = checked_consumer();
    if (!client) {
      const std::string why = "cannot create the Kafka client: " + client.error().why()->what;
      start_failure_ = error{errc::unreachable, why};
      next_start_ = clock::now() + session_retry;
      if (listener_) listener_(store::availability::unreachable, why);
      return false;
    }
    start_failure_.reset();
    session_.emplace(config_, *client, listener_);
    session_->consuming().subscribe(subscribed_);
    return true;
  }

  const queue_config config_;
  const store::availability_listener listener_;
  std::string names_;
  bool subscribed_ = false;
  std::optional<error> start_failure_;
  clock::time_point next_start_{};
  std::optional<session> session_;
};

}  // namespace

}  // namespace coppice::detail::kafka

namespace coppice::detail {

std::shared_ptr<event_broker> make_kafka(const queue_config& to, std::string name,
                                         store::availability_listener listener) {
  queue_config named = to;
  if (named.topic.empty()) named.topic = name;
  if (named.group.empty()) named.group = std::move(name);
  return std::make_shared<kafka::broker>(std::move(named), std::move(listener));
}

}  // namespace coppice::detail
