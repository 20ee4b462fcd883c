// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/trace/span_exporter_private.hpp>

#include <coppice/actors/detail/clipped.hpp>

#include <pthread.h>

#include <csignal>
#include <random>
#include <utility>

namespace coppice::detail {

tick steady_ms() noexcept {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
}

span_exporter::span_exporter(std::unique_ptr<collector> to, span_source source, reporter report)
    : collector_(std::move(to)), source_(std::move(source)), report_(std::move(report)) {
  // A dedicated thread handles all signals.
  sigset_t every, before;
  sigfillset(&every);
  pthread_sigmask(SIG_BLOCK, &every, &before);
  thread_ = std::thread{[this] { run(); }};
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void span_exporter::add(const span_record& x) {
  const std::lock_guard lock{mutex_};
  if (queue_.add(x, steady_ms())) changed_.notify_one();
}

void span_exporter::stop(std::chrono::milliseconds deadline) {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock{mutex_};
    stop_at_ = steady_ms() + deadline.count();
    changed_.notify_one();
  }
  thread_.join();
}

export_counts span_exporter::counts() const {
  const std::lock_guard lock{mutex_};
  return queue_.counts();
}

void span_exporter::run() {
  pthread_setname_np(pthread_self(), "coppice-traces");
  std::unique_lock lock{mutex_};
  while (stop_at_ == 0) {
    const auto due = queue_.next_due();
    if (!due) changed_.wait(lock);
    else if (const tick left = *due - steady_ms(); left > 0)
      changed_.wait_for(lock, std::chrono::milliseconds{left});
    else send_batch(lock);
  }
  while (queue_.next_due() && send_batch(lock)) continue;
  queue_.drop_all();
  const std::uint64_t dropped = queue_.counts().dropped;
  lock.unlock();
  if (dropped > 0)
    report_(true, std::to_string(dropped) + " spans were not exported since the node started");
}

bool span_exporter::send_batch(std::unique_lock<std::mutex>& lock) {
  std::vector<span_record> batch = queue_.take_batch();
  lock.unlock();
  const auto reply = collector_->post(to_otlp(batch, source_),
                                      [this] { return stop_at_ != 0 && steady_ms() >= stop_at_; });
  const unsigned status = reply ? reply->status : 0;
  const bool is_taken = status / 100 == 2;
  const std::uint64_t rejected = is_taken ? rejected_spans(reply->body) : 0;
  if (!reply) report_change(reply.error().why()->what);
  else if (is_taken && rejected == 0) report_change({});
  else report_change("status " + std::to_string(status) + ": " + clipped(reply->body, 200));
  lock.lock();
  queue_.on_reply(std::move(batch), status, rejected, steady_ms(),
                  reply ? reply->retry_after_seconds : 0, std::random_device{}());
  return is_taken;
}

/// `problem`: empty if the export has succeeded.
void span_exporter::report_change(const std::string& problem) {
  if (std::exchange(has_problem_, !problem.empty()) == !problem.empty()) return;
  report_(has_problem_, has_problem_ ? "cannot export spans to the collector at trace.url: " +
                                           problem + "; requests are not affected"
                                     : "spans are exported again");
}

}  // namespace coppice::detail
