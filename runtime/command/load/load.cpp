// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/load/load.hpp>
#include <coppice/runtime/command/load/load_client_private.hpp>
#include <coppice/runtime/command/load/load_report.hpp>
#include <coppice/runtime/command/load/load_retries.hpp>
#include <coppice/runtime/command/load/load_wakeups_private.hpp>
#include <coppice/runtime/command/stop_signals.hpp>

#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <ostream>
#include <system_error>

namespace coppice::command::load {

namespace {

std::string errno_text() { return std::generic_category().message(errno); }

/// Raises the soft limit if necessary. Otherwise a local shortage would be reported as a failure
/// of the server.
bool reserve_descriptors(std::size_t connections) {
  const rlim_t needed = 2 * connections + 32;  // libcurl may try IPv4 and IPv6 at the same time
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  if (limit.rlim_cur >= needed) return true;
  limit.rlim_cur = needed;
  return ::setrlimit(RLIMIT_NOFILE, &limit) == 0;
}

/// Executes the schedule on the calling thread.
class load_run {
 public:
  /// `accepted` is open if the options name a file.
  load_run(const load_options& options, std::ofstream& accepted, const terminal& to)
      : options_(options),
        to_(to),
        accepted_(accepted),
        schedule_(options.timing),
        client_(options.connections, options.timing.timeout) {}

  int execute() {
    for (;;) {
      handle_signals();
      start_due_requests();
      for (const completion& ended : client_.advance()) retry_or_record(ended);
      if (schedule_.finished() && client_.in_flight() == 0 && !retries_.next_time())
        return finish();
      if (elapsed() >= next_report_) report_second();
      auto next = schedule_.next_time(client_.connection_free()).value_or(next_report_);
      if (client_.connection_free()) next = std::min(next, retries_.next_time().value_or(next));
      wakeups_.set_timer(std::min<std::chrono::nanoseconds>(next, next_report_) - elapsed());
      client_.wait(wakeups_.signal_descriptor(), wakeups_.timer_descriptor());
    }
  }

 private:
  std::chrono::nanoseconds elapsed() const { return std::chrono::steady_clock::now() - start_; }

  void handle_signals() {
    while (const int number = wakeups_.take_signal()) {
      const auto now = std::chrono::steady_clock::now();
      if (signal_.is_duplicate(number, now)) continue;
      if (signal_.number != 0) {
        is_abandoned_ = true;
        for (const completion& ended : client_.abandon()) record(ended);
        continue;
      }
      signal_ = {number, now};
      total_.record_cancelled(schedule_.cancel());
      if (client_.in_flight() > 0 || retries_.next_time())
        to_.err << "coppice load: waiting for the requests in flight; a second signal abandons "
                   "them\n";
    }
  }

  void start_due_requests() {
    const auto now = elapsed();
    while (client_.connection_free()) {
      const auto again = retries_.take(now);
      if (!again) break;
      if (is_abandoned_ || failed_) {
        record({again->number, again->last});
        continue;
      }
      ++retried_;
      client_.start(options_.requests.expand(again->number, again->attempt));
    }
    while (const auto step = schedule_.next(now, client_.connection_free())) {
      if (step->expired)
        record({step->number, outcome::not_sent,
                "it could not start within --timeout; raise --connections or lower --rate"});
      else client_.start(options_.requests.expand(step->number));
    }
  }

  void retry_or_record(const completion& ended) {
    const auto deadline = schedule_.due(ended.number) + options_.timing.timeout;
    if (!options_.retry || !retries_.add(ended.number, ended.how, elapsed(), deadline))
      record(ended);
  }

  void record(const completion& ended) {
    const auto latency =
        std::chrono::ceil<std::chrono::microseconds>(elapsed() - schedule_.due(ended.number));
    if (!ended.reason.empty() && !total_.by_outcome().contains(ended.how))
      to_.err << "coppice load: first " << outcome_name(ended.how) << ", request " << ended.number
              << ": " << ended.reason << '\n';
    second_.record(ended.how, latency);
    total_.record(ended.how, latency);
    if (is_accepted(ended.how) && accepted_.is_open() && !(accepted_ << ended.number << '\n'))
      accepted_failed();
  }

  void report_second() {
    if (accepted_.is_open() && !accepted_.flush()) accepted_failed();
    const auto now = elapsed();
    // Seconds are skipped if the process was suspended.
    const auto second = std::max(next_report_, std::chrono::floor<std::chrono::seconds>(now));
    const progress at{static_cast<std::uint64_t>(second.count()), client_.in_flight(),
                      schedule_.waiting(now)};
    print(format_second(at, second_, options_.json));
    second_ = {};
    next_report_ = second + std::chrono::seconds{1};
  }

  int finish() {
    const auto took = std::chrono::floor<std::chrono::microseconds>(elapsed());
    if (second_.all().count > 0) report_second();
    if (accepted_.is_open()) {
      accepted_.close();
      if (!accepted_) accepted_failed();
    }
    if (options_.retry) print(format_retries(retried_, options_.json));
    print(format_summary(total_, took, options_.json));
    if (!total_.has_response() && signal_.number == 0)
      fail_run("no request got a response; check the URL and the server");
    if (failed_) return exit_failed;
    return signal_.number != 0 ? 128 + signal_.number : 0;
  }

  void print(const std::string& lines) {
    if (!(to_.out << lines << std::flush)) fail_run("cannot write to standard output");
  }

  void accepted_failed() {
    const std::string why = errno_text();
    fail_run("--accepted: cannot write '" + options_.accepted_file.value_or("") + "': " + why +
             "; the list is incomplete");
  }

  /// Reports the first failure and starts no further requests.
  void fail_run(const std::string& why) {
    if (!failed_) to_.err << "coppice load: " << why << '\n';
    failed_ = true;
    total_.record_cancelled(schedule_.cancel());
  }

  const load_options& options_;
  const terminal& to_;
  std::ofstream& accepted_;
  wakeups wakeups_;  ///< precedes the client, whose resolver threads inherit the signal mask
  schedule schedule_;
  retries retries_;
  std::uint64_t retried_ = 0;
  client client_;
  statistics second_, total_;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::chrono::seconds next_report_{1};
  first_signal signal_;
  bool is_abandoned_ = false;  ///< by a second signal; until then, retries go on
  bool failed_ = false;
};

}  // namespace

int generate(const load_options& options, const terminal& to) {
  if (!reserve_descriptors(options.connections)) {
    to.err << "coppice load: --connections: the limit on open files is too low for "
           << options.connections << " connections; use fewer, or raise `ulimit -n`\n";
    return exit_usage;
  }
  std::ofstream accepted;
  if (options.accepted_file) {
    accepted.open(*options.accepted_file);
    if (!accepted) {
      const std::string why = errno_text();
      to.err << "coppice load: --accepted: cannot create '" << *options.accepted_file
             << "': " << why << "; name a file in a writable directory\n";
      return exit_usage;
    }
  }
  return load_run{options, accepted, to}.execute();
}

}  // namespace coppice::command::load
