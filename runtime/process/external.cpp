// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/external.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/process/child_process_private.hpp>
#include <coppice/runtime/process/process_owner_private.hpp>
#include <coppice/runtime/process/process_registry_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// In virtual time there is no process, and the actor runs until it is stopped or crashed.
class external_program final : public process_owner {
 public:
  external_program(const coppice::shutdown& limit, external_options options)
      : process_owner(limit), options_(std::move(options)) {}

 private:
  int launch() override {
    if (!cell_->home().has_virtual_time())
      process_.emplace(*cell_, options_.command.front(), options_, std::vector<int>{},
                       child_process::callbacks{[this] { on_ready(); },
                                                [this](const process_exit& end) { on_exit(end); }});
    if (!process_ || options_.ready_line.empty()) on_ready();
    return process_ ? process_->pid() : 0;
  }
  void request_exit(const exit_reason& why) override {
    if (process_) process_->terminate_group();
    else on_end(why);
  }
  void kill_process(const exit_reason& why) override {
    if (!process_) return on_end(why);
    if (!is_ready())
      coppice::log(*this, log_level::warning,
                   "the program has not printed its `ready_line`; check that it flushes its "
                   "output, or raise `start_deadline`",
                   {{"ready_line", options_.ready_line}});
    process_->kill_group();
  }
  bool has_descendants() override { return process_ && process_->has_group_members(); }

  void on_exit(const process_exit& end) {
    if ((end.is_success && is_ready()) || cell_->state() == cell_state::stopping)
      return on_end(exit_reason::normal());
    on_end(crash_reason("the program '" + options_.command.front() + "' " + end.how +
                            (is_ready() ? "" : " before it printed its `ready_line`"),
                        end.error_output));
  }

  const external_options options_;
  std::optional<child_process> process_;
};

constexpr actor_type external_type = [] {
  actor_type t = describe<external_program>();
  t.name = "external";
  t.process = &process_registry::usage_of;
  return t;
}();

/// Null: they are valid.
const char* mistake_in(const external_options& o) {
  const auto has_nul = [](const std::string& text) { return text.find('\0') != std::string::npos; };
  if (o.command.empty() || o.command.front().empty())
    return "`command` names no program: write it as .command = {\"program\", \"argument\"}";
  if (std::any_of(o.command.begin(), o.command.end(), has_nul) || has_nul(o.directory))
    return "`command` or `directory` has a NUL byte, which a program cannot receive: remove it";
  for (const std::string& entry : o.environment)
    if (has_nul(entry) || entry.starts_with('=') || entry.find('=') == std::string::npos)
      return "write each entry of `environment` as NAME=value, without NUL bytes";
  return nullptr;
}

}  // namespace

ref<> external_builder<external_options>::add(children& to, const child_options& spec,
                                              const external_options& options) {
  if (const char* const mistake = mistake_in(options))
    throw bad_result{error{errc::invalid, "external \"" + spec.id + "\": " + mistake}};
  factory<external_program, coppice::shutdown, external_options> made_by{{spec.shutdown, options}};
  return detail_ref::make<ref<>>(to.add_cell(
      external_type,
      {&factory_type_of<external_program, coppice::shutdown, external_options>, &made_by}, spec,
      nullptr));
}

}  // namespace coppice::detail
