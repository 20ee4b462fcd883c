// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/runtime/node/log/log_format_private.hpp>
#include <coppice/runtime/node/log/node_log_private.hpp>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <utility>

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

namespace coppice {

namespace {

spdlog::level::level_enum as_spdlog(log_level level) {
  switch (level) {
    case log_level::trace: return spdlog::level::trace;
    case log_level::debug: return spdlog::level::debug;
    case log_level::info: return spdlog::level::info;
    case log_level::warning: return spdlog::level::warn;
    case log_level::error: return spdlog::level::err;
    case log_level::off: return spdlog::level::off;
  }
  return spdlog::level::info;
}

log_level from_spdlog(spdlog::level::level_enum level) {
  for (const auto own : {log_level::trace, log_level::debug, log_level::info, log_level::warning})
    if (as_spdlog(own) == level) return own;
  return log_level::error;
}

/// Passes whole records to the writer. The base class serialises the calls.
class writer_sink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  writer_sink(detail::log_writer& to, bool uses_reserve) : to_(to), uses_reserve_(uses_reserve) {}

 protected:
  void sink_it_(const spdlog::details::log_msg& m) override {
    const auto dropped = to_.admit(uses_reserve_);
    if (!dropped) return;
    if (*dropped > 0) tell(*dropped, m.logger_name);
    add(m);
  }
  void flush_() override {}  // must not block while holding the base class's lock

 private:
  void tell(std::uint64_t dropped, spdlog::string_view_t name) {
    const std::string text =
        std::to_string(dropped) +
        " records before this one were dropped: the log could not be written in time";
    add({name, spdlog::level::warn, text});
  }
  void add(const spdlog::details::log_msg& m) {
    spdlog::memory_buf_t line;
    formatter_->format(m, line);
    to_.add({line.data(), line.size()}, from_spdlog(m.level));
  }

  detail::log_writer& to_;
  const bool uses_reserve_;
};

const std::string& name_of(const node_options& options) {
  return options.node.empty() ? options.name : options.node;
}

std::shared_ptr<spdlog::logger> make_logger(const node_options& options, detail::log_writer& to,
                                            bool is_audit) {
  auto log = std::make_shared<spdlog::logger>(name_of(options),
                                              std::make_shared<writer_sink>(to, is_audit));
  log->set_formatter(detail::make_log_formatter(options.log.json, !options.log.sink));
  log->set_level(is_audit ? spdlog::level::info : as_spdlog(options.log.level));
  log->set_error_handler([](const std::string&) {});  // out of memory: cannot be logged
  return log;
}

std::string left_out_text(std::uint64_t left_out) {
  return left_out ? " (" + std::to_string(left_out) + " similar suppressed)" : std::string{};
}

std::string trace_field() {
  const std::string id = detail::current_trace_id();
  return id.empty() ? id : " trace_id=" + id;
}

/// The fields of OTP's `offender`, followed by the supervisor.
std::string offender(const supervisor_report& r) {
  std::string text = "path=" + r.child() + " incarnation=" + std::to_string(r.incarnation);
  text.append(detail::label_field(r.child_label())).append(" type=").append(r.child_type());
  if (const child_options* spec = r.spec) {
    text.append(" kind=").append(name(spec->kind)).append(" restart=").append(name(spec->restart));
    if (spec->significant) text += " significant";
    text += " shutdown=" + to_string(spec->shutdown);
  }
  return text + " supervisor=" + r.supervisor();
}

/// Whether the child has already logged its own termination in detail: an actor that threw
/// (`on_crash`), or a supervisor that gave up.
bool logged_by_child(const supervisor_report& r) {
  if (r.reason.what() == exit_reason::kind::exhausted)
    return r.spec && r.spec->kind == child_kind::supervisor;
  return detail::is_own_crash(r.reason, r.child(), r.incarnation);
}

/// Actions through the dashboard of another node are named after their route.
bool is_read(const http::audit_record& a) {
  return a.action == "state/get" || a.action == "state/list" || a.action == "state/pending" ||
         a.action == "tail" || a.action.starts_with("letters");
}

}  // namespace

node_log::node_log(const node_options& options)
    : options_(options),
      writer_(name_of(options), options.log.file, {}, options.log.sink),
      log_(make_logger(options, writer_, false)),
      audit_log_(make_logger(options, writer_, true)),
      limits_(topics, detail::rate_limit{options.log.records_per_second}),
      throws_([this](const std::string& text) { log_->error("{}", text); }) {
  hear_from(std::min(options.log.level, log_level::info));  // the timeline needs these
}

void node_log::count(std::uint64_t node_metrics::*which, std::uint64_t more) noexcept {
  std::atomic_ref{counts_.*which}.fetch_add(more, std::memory_order_relaxed);
}

std::optional<std::uint64_t> node_log::admit(topic about, std::uint64_t already_left_out) noexcept {
  std::lock_guard lock{mutex_};
  return admit(limits_[static_cast<std::size_t>(about)], already_left_out);
}

std::optional<std::uint64_t> node_log::admit(std::string_view actor_class) noexcept {
  std::lock_guard lock{mutex_};
  return admit(
      class_limits_.try_emplace(actor_class, options_.log.records_per_second).first->second, 0);
}

std::optional<std::uint64_t> node_log::admit(detail::rate_limit& limit,
                                             std::uint64_t already_left_out) noexcept {
  const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now().time_since_epoch());
  const auto left_out = limit.admit(now, already_left_out);
  count(&node_metrics::log_left_out, already_left_out + (left_out ? 0 : 1));
  return left_out;
}

void node_log::log_exit(const exit_reason& why, const std::string& text) {
  if (log_->should_log(spdlog::level::err)) throws_.report(why.why(), text);
}

void node_log::on_report(const supervisor_report& r) noexcept {
  if (r.about != report_context::child_terminated) timeline.on_report(r);
  switch (r.about) {
    case report_context::progress:
      if (!log_->should_log(spdlog::level::debug)) return;
      if (const auto n = admit(topic::progress))
        log_->debug("{} started{}", offender(r), left_out_text(*n));
      return;
    case report_context::child_terminated: {
      if (r.reason.clean() || logged_by_child(r)) return;
      timeline.on_report(r);
      if (const auto n = admit(topic::crash))
        log_->error("{} child terminated: {}{}", offender(r), r.reason.text(), left_out_text(*n));
      return;
    }
    case report_context::start_error:
      if (const auto n = admit(topic::start_error))
        log_exit(r.reason, offender(r) + " start error: " + r.reason.text() + left_out_text(*n));
      return;
    case report_context::shutdown_error:
      count(&node_metrics::shutdown_errors);
      if (const auto n = admit(topic::shutdown_error))
        log_->error("{} shutdown error: {}{}", offender(r), r.reason.text(), left_out_text(*n));
      return;
    case report_context::shutdown:
      count(&node_metrics::exhausted);
      if (const auto n = admit(topic::exhausted))
        log_->error("path={} child={} supervisor gives up: {}{}", r.supervisor(), r.child_id(),
                    r.reason.text(), left_out_text(*n));
      return;
  }
}

/// Called by the crashed actor before its supervisor is notified. Writes the only record of the
/// crash, with what the actor was doing.
void node_log::on_crash(const crash_report& c) noexcept {
  timeline.on_crash(c);
  if (const auto n = admit(topic::crash))
    log_exit(
        c.reason,
        fmt::format(
            "path={} incarnation={}{} type={} event={} waiting={} handled={} links={} watchers={} "
            "traps_exits={}{} crash report: {}{}",
            c.path(), c.incarnation(), detail::label_field(c.label()), c.type(),
            c.event().empty() ? "-" : c.event(), c.waiting(), c.handled(), c.links(), c.watchers(),
            c.traps_exits(), trace_field(), c.reason.text(), left_out_text(*n)));
}

void node_log::on_failure(const detail::failed_work& failure, bool is_due_for_log) noexcept {
  const detail::failure_traits& traits = traits_of(failure.type);
  if (traits.level == log_level::off) return;  // `on_crash` or `on_report` has the details
  timeline.on_failure(failure);
  if (!is_due_for_log || traits.level < options_.log.level) return;
  if (const auto n = admit(topic::failure))
    log_->log(as_spdlog(traits.level), "path={}{} failure={}{} {}: {}{}", failure.where.path(),
              detail::label_field(detail::current_label(failure.where)), traits.name, trace_field(),
              traits.headline, failure.cause_text(), left_out_text(*n));
}

void node_log::on_end(const exit_reason& why) noexcept {
  if (when_ended) when_ended();
  if (!why.clean()) log_->critical("the tree has ended: {}", why.text());
}

void node_log::on_stuck(const std::string& path) noexcept {
  if (when_stuck) when_stuck(path);
  log_->critical(
      "path={} is stuck: it was told to stop, or killed, and has not ended within the stuck "
      "limit; a C++ thread cannot be killed{}",
      path, options_.exit_when_stuck ? ": exiting with code 70" : "");
  flush();
  if (options_.exit_when_stuck) std::_Exit(exit_stuck);
}

/// Only the first of consecutive failures is a warning; the others repeat it.
void node_log::on_backoff(backoff_step step, const missing_child& child) noexcept {
  if (step == backoff_step::parked) timeline.on_parked(child);
  const auto level = step == backoff_step::parked       ? spdlog::level::err
                     : step == backoff_step::runs_again ? spdlog::level::info
                     : child.failed_in_a_row <= 1       ? spdlog::level::warn
                                                        : spdlog::level::debug;
  if (!log_->should_log(level)) return;
  const auto n = admit(topic::backoff);
  if (!n) return;
  if (step == backoff_step::runs_again)
    log_->log(level, "path={} runs again{}", child.path, left_out_text(*n));
  else log_->log(level, "path={}{}", to_text(child), left_out_text(*n));
}

void node_log::on_dead_letter(const dead_letter& d) noexcept {
  if (d.why == dead_letter_reason::crashed) {  // the crash record covers it
    if (d.left_out == 0) return;
    std::lock_guard lock{mutex_};
    limits_[static_cast<std::size_t>(topic::dead_letter)].leave_out(d.left_out);
    count(&node_metrics::log_left_out, d.left_out);
    return;
  }
  std::string_view text = d.text;
  // An ended session holds only bytes. A durable actor's held message still has its type.
  if (text.empty() && d.why == dead_letter_reason::unconfirmed)
    text = d.event.empty() ? "it is unknown whether this one-way message was delivered"
                           : "it was not sent, although its sender's state may have been committed";
  if (const auto n = admit(topic::dead_letter, d.left_out))
    log_->warn("path={} dead letter: {} event={}{}{}{}", d.to.empty() ? "-" : d.to, name(d.why),
               d.event.empty() ? "-" : d.event, text.empty() ? "" : ": ", text, left_out_text(*n));
}

void node_log::on_stall(const stall& s) noexcept {
  if (std::chrono::steady_clock::now() < ignores_stalls_until_.load()) return;
  count(&node_metrics::stalls);
  if (const auto n = admit(topic::stall))
    log_->warn("path={} event={} stalls: its handler has been running for {} ms{}", s.path, s.event,
               s.running.count(), left_out_text(*n));
}

void node_log::on_starvation() noexcept {
  log_->warn(
      "the node is starved of CPU time: handlers take more than {} ms because their threads wait "
      "for a core; give the node more cores or a higher CPU limit, or move other work off its "
      "machine",
      options_.stall_limit.count());
}

void node_log::on_missing_worker(const std::string& why) noexcept {
  if (const auto n = admit(topic::stall))
    log_->warn("cannot start a spare worker for a blocked one: {}{}", why, left_out_text(*n));
}

void node_log::on_log(const log_record& r) noexcept {
  timeline.on_log(r);
  if (r.level < options_.log.level) return;
  const auto left_out = r.is_from_runtime ? admit(r.type()) : std::optional<std::uint64_t>{0};
  if (!left_out) return;
  const detail::written_record as = detail::written(r);
  if (options_.log.json) {
    const std::string fields = detail::fields_as_json(r, as, *left_out);
    log_->log({"", 1, fields.c_str()}, as_spdlog(r.level), as.text);
    return;
  }
  const std::string line = "path=" + r.path() + " incarnation=" + std::to_string(r.incarnation()) +
                           detail::label_field(r.label()) + ' ' + to_string(as) + trace_field() +
                           left_out_text(*left_out);
  log_->log({"", 1, ""}, as_spdlog(r.level), line);
}

void node_log::on_readiness(const readiness& r) noexcept {
  if (!unready_.note(r) || !log_->should_log(spdlog::level::info)) return;
  if (const auto n = admit(r.type()))
    log_->info("path={} incarnation={}{} is {}ready{}{}{}", r.path(), r.incarnation(),
               detail::label_field(detail::current_label(r.here)), r.ready ? "" : "not ",
               r.why.empty() ? "" : ": ", r.why, left_out_text(*n));
}

void node_log::remark(cluster_options::weight how, const std::string& text) noexcept {
  using weight = cluster_options::weight;
  const auto level = how == weight::warning ? spdlog::level::warn
                     : how == weight::info  ? spdlog::level::info
                                            : spdlog::level::debug;
  if (!log_->should_log(level)) return;
  if (const auto n = admit(how == weight::warning ? topic::warning : topic::remark))
    log_->log(level, "{}{}", text, left_out_text(*n));
}

void node_log::http(const std::string& text) noexcept {
  if (const auto n = admit(topic::http)) log_->warn("HTTP: {}{}", text, left_out_text(*n));
}

void node_log::audit(const http::audit_record& a) noexcept {
  timeline.on_audit(a);
  if (a.allowed) {
    audit_log_->log(is_read(a) ? spdlog::level::info : spdlog::level::warn,
                    "audit: {} {} asked for by {}: {}", a.action, a.target, a.peer, a.outcome);
    return writer_.flush();  // before the caller gets its reply
  }
  if (!log_->should_log(spdlog::level::warn)) return;
  if (const auto n = admit(topic::refused_change))
    log_->warn("audit: {} {} asked for by {}: not allowed: {}{}", a.action, a.target, a.peer,
               a.outcome, left_out_text(*n));
}

void node_log::info(const std::string& text) { log_->info(text); }
void node_log::critical(const std::string& text) {
  log_->critical(text);
  flush();
}

void node_log::flush() noexcept {
  throws_.flush(std::chrono::seconds{1});
  writer_.flush();
}

void node_log::reopen() noexcept { writer_.reopen(); }

void node_log::close() noexcept {
  constexpr const char* kinds[] = {"start",
                                   "crash",
                                   "start error",
                                   "shutdown error",
                                   "give-up",
                                   "dead letter",
                                   "stall",
                                   "remark",
                                   "warning of the cluster",
                                   "HTTP",
                                   "audit of what was not allowed",
                                   "restart after a pause",
                                   "failed work"};
  static_assert(std::size(kinds) == topics);
  {
    std::lock_guard lock{mutex_};
    for (std::size_t i = 0; i < topics; ++i)
      if (const auto n = limits_[i].take_left_out())
        log_->warn("{} more of the kind '{}' were left out", n, kinds[i]);
    for (auto& [actor_class, limit] : class_limits_)
      if (const auto n = limit.take_left_out())
        log_->warn("{} more records from actors of the class {} were left out", n, actor_class);
  }
  unready_.close();
  flush();
  if (const auto n = writer_.take_dropped()) {
    log_->warn("{} records were dropped: the log could not be written in time", n);
    writer_.flush();
  }
}

node_metrics node_log::metrics() const noexcept {
  node_metrics m;
  for (const auto& row : node_counters)
    m.*row.value = std::atomic_ref{counts_.*row.value}.load(std::memory_order_relaxed);
  m.log_dropped = writer_.dropped();
  m.log_write_errors = writer_.write_errors();
  return m;
}

}  // namespace coppice
