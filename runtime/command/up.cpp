// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/output.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/process_group_private.hpp>
#include <coppice/runtime/command/pulse_private.hpp>
#include <coppice/runtime/command/up.hpp>
#include <coppice/runtime/command/up_config.hpp>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <system_error>
#include <utility>

namespace coppice::command {

namespace {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

/// So often the files about this cluster are touched.
constexpr milliseconds touch_every = std::chrono::hours{1};

/// Owns a file descriptor.
class descriptor {
 public:
  explicit descriptor(int number = -1) noexcept : number_(number) {}
  descriptor(descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  descriptor& operator=(descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~descriptor() { reset(); }
  void reset() {
    if (number_ >= 0) ::close(std::exchange(number_, -1));
  }
  int get() const noexcept { return number_; }

 private:
  int number_;
};

struct pipe_ends {
  descriptor read, write;
};
std::optional<pipe_ends> make_pipe() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return std::nullopt;
  return pipe_ends{descriptor{ends[0]}, descriptor{ends[1]}};
}

/// Trying again would fail the same way.
bool for_good(int why) {
  switch (why) {
    case ENOENT:
    case EACCES:
    case EPERM:
    case ENOTDIR:
    case EISDIR:
    case ENOEXEC:
    case ELOOP:
    case E2BIG:
    case ENAMETOOLONG: return true;
    default: return false;
  }
}

/// In the child, between fork and exec: nothing here allocates.
[[noreturn]] void become(const char* file, char* const* arguments, const char* folder, int output,
                         int failure, int listening, pid_t parent) {
  // A terminal's Ctrl-C goes to its whole group: it is ours to pass on.
  ::setpgid(0, 0);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);  // it has died before it could be said
  ::signal(SIGTSTP, SIG_IGN);  // what waits is dropped: nobody would let us go on
  ::signal(SIGTSTP, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
  ::signal(SIGPIPE, SIG_DFL);
  const int input = ::open("/dev/null", O_RDONLY);
  ::dup2(input, STDIN_FILENO);
  if (input > STDERR_FILENO) ::close(input);
  if (listening >= 0) ::fcntl(listening, F_SETFD, 0);
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
  if (*folder == '\0' || ::chdir(folder) == 0) ::execvp(file, arguments);
  const int why = errno;
  [[maybe_unused]] const auto told = ::write(failure, &why, sizeof why);
  ::_exit(127);
}

struct child {
  explicit child(output_lines with) : lines(std::move(with)) {}

  pid_t number() const { return group ? group->main_process() : 0; }

  std::unique_ptr<process_group> group{};  ///< null: does not run
  descriptor output;
  output_lines lines;
  std::unique_ptr<pulse> heart{};  ///< of one that others wait for
  clock::time_point look_at{};
  process_state state{};
  bool requested = false;  ///< an operator asked for the next start
};

class shell {
 public:
  shell(const std::vector<up_process>& processes, const launch_options& options, pid_file* pids,
        up_config* config);
  int run();

 private:
  void feel_pulses(clock::time_point now);
  void carry_out();
  void start(std::size_t at);
  bool reload(std::size_t at);
  bool add(const std::string& name);
  void add_child(const std::string& name);
  void reap();
  void poll_groups();
  void on_ended(std::size_t at, process_end how);
  void take_signals();
  void take_wishes();
  bool read_output(std::size_t at);
  void say_the_last();
  void write_pids();
  void write_state();
  int wait_at_most() const;

  std::vector<up_process> processes_;
  launch_options options_;
  pid_file* pids_;
  up_config* config_;
  std::size_t width_ = 2;  ///< of the names in the output
  std::mt19937_64 random_{std::random_device{}()};
  launcher launcher_;
  console out_{STDOUT_FILENO};
  std::vector<child> children_;
  output_lines about_all_;
  descriptor signals_;
};

std::vector<std::string> names_of(const std::vector<up_process>& processes) {
  std::vector<std::string> names;
  names.reserve(processes.size());
  for (const auto& p : processes) names.push_back(p.name);
  return names;
}

shell::shell(const std::vector<up_process>& processes, const launch_options& options,
             pid_file* pids, up_config* config)
    : processes_(processes),
      options_(options),
      pids_(pids),
      config_(config),
      launcher_(names_of(processes), options,
                [this] {
                  return std::uniform_real_distribution<double>{0, 1}(random_);
                }),
      about_all_("", 0, -1) {
  for (const auto& p : processes)
    if (p.listening < 0) width_ = std::max(width_, p.name.size());
  about_all_ = output_lines{"up", width_, -1};
  for (const auto& p : processes) add_child(p.name);
}

void shell::add_child(const std::string& name) {
  const int colour = wants_colours(STDOUT_FILENO) ? static_cast<int>(children_.size()) : -1;
  children_.emplace_back(output_lines{name, width_, colour});
}

int shell::run() {
  sigset_t ours, before;
  sigemptyset(&ours);
  // Stopped, or stopped for writing from the background, we would not read what the nodes print,
  // and they would wait for us.
  for (const int number : {SIGINT, SIGTERM, SIGCHLD, SIGTSTP, SIGTTOU, pulse::heartbeat_signal})
    sigaddset(&ours, number);
  // What is blocked arrives even if it is ignored; but `nohup` means it.
  struct sigaction hangup {};
  ::sigaction(SIGHUP, nullptr, &hangup);
  if (hangup.sa_handler != SIG_IGN) sigaddset(&ours, SIGHUP);
  ::pthread_sigmask(SIG_BLOCK, &ours, &before);
  const auto old_pipe = ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGCHLD, SIG_DFL);  // a process that ignores it hears of no end
  // What a node leaves behind, its memory's keeper to begin with, is waited for here.
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  signals_ = descriptor{::signalfd(-1, &ours, SFD_CLOEXEC | SFD_NONBLOCK)};

  for (std::size_t i = 0; i < processes_.size(); ++i) {
    if (processes_[i].listening >= 0 || processes_[i].ends_with_nodes)
      launcher_.starts_on_demand(i);
    if (processes_[i].listening >= 0)
      children_[i].heart = std::make_unique<pulse>(processes_[i].socket, [this, i] {
        return pulse::has_busy_thread(children_[i].number());
      });
  }
  launcher_.begin(clock::now());
  carry_out();
  auto touch_at = clock::now() + touch_every;
  while (!launcher_.finished()) {
    std::vector<pollfd> watched{{signals_.get(), POLLIN, 0},
                                {out_.waiting() ? out_.descriptor() : -1, POLLOUT, 0},
                                {pids_ ? pids_->wishes() : -1, POLLIN, 0}};
    for (const child& c : children_) watched.push_back({c.output.get(), POLLIN, 0});
    for (std::size_t i = 0; i < processes_.size(); ++i)
      watched.push_back({launcher_.awaits_demand(i) ? processes_[i].listening : -1, POLLIN, 0});
    ::poll(watched.data(), watched.size(), wait_at_most());

    // Output goes before the end of who has said it.
    for (std::size_t i = 0; i < children_.size(); ++i)
      if (watched[i + 3].revents != 0) read_output(i);
    if (watched[0].revents != 0) take_signals();
    const auto now = clock::now();
    for (std::size_t i = 0; i < processes_.size(); ++i)
      if (watched[i + 3 + children_.size()].revents != 0) launcher_.demanded(i, now);
    if (watched[2].revents != 0) take_wishes();  // may add children that `watched` lacks
    if (pids_ && now >= touch_at) {
      pids_->touch();
      touch_at = now + touch_every;
    }
    poll_groups();
    feel_pulses(now);
    launcher_.time(now);
    carry_out();
    out_.flush();
  }
  say_the_last();
  for (const auto& p : processes_)
    if (p.listening >= 0) ::unlink(p.socket.c_str());
  ::prctl(PR_SET_CHILD_SUBREAPER, 0);
  ::signal(SIGPIPE, old_pipe);
  signalfd_siginfo late;  // would end the process without its exit code
  while (::read(signals_.get(), &late, sizeof late) == sizeof late) continue;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return launcher_.exit_code();
}

int shell::wait_at_most() const {
  const auto next = launcher_.next();
  auto left = next ? std::chrono::ceil<milliseconds>(*next - clock::now()) : touch_every;
  for (const child& c : children_) {
    if (!c.group) continue;
    if (c.heart) left = std::min(left, pulse::poll_interval);
    if (const auto at = c.group->next_poll())
      left = std::min(left, std::chrono::ceil<milliseconds>(*at - clock::now()));
  }
  return static_cast<int>(std::clamp(left, milliseconds{0}, touch_every).count());
}

void shell::feel_pulses(clock::time_point now) {
  for (std::size_t i = 0; i < children_.size(); ++i) {
    child& c = children_[i];
    if (!c.heart || !c.group || now < c.look_at) continue;
    c.look_at = now + pulse::poll_interval;
    if (c.heart->beats(now)) continue;
    const auto frozen = c.heart->frozen_for();
    out_.put(c.lines.line(frozen ? "has been frozen for " + std::to_string(frozen->count()) +
                                       " s; killing it"
                                 : "has not answered for 10 s; killing it"));
    c.group->kill(now);
    c.heart->begin(now);
  }
}

void shell::carry_out() {
  for (std::size_t i = 0; i < processes_.size(); ++i)
    if (processes_[i].is_member) launcher_.demanded(i, clock::now());
  for (auto actions = launcher_.take_actions(); !actions.empty();
       actions = launcher_.take_actions()) {
    for (const launch_action& a : actions) {
      switch (a.what) {
        case launch_action::kind::start: start(a.node); break;
        case launch_action::kind::signal:
          if (const auto& group = children_[a.node].group) {
            if (a.signal == SIGKILL) group->kill(clock::now());
            else group->stop(clock::now());
            write_pids();  // `stop` may have found the node
          }
          break;
        case launch_action::kind::say:
          out_.put(a.about_all ? about_all_.line(a.text) : children_[a.node].lines.line(a.text));
          break;
      }
    }
  }
}

/// Takes the node's command from the cluster file. False: the launcher will retry.
bool shell::reload(std::size_t at) {
  child& c = children_[at];
  auto next = config_->prepare(processes_[at].name, c.requested);
  if (!next) {
    c.state.last_end = sentence(next.error());
    c.state.is_clean_end = false;
    launcher_.could_not_start(at, c.state.last_end, false, clock::now());
    write_pids();
    return false;
  }
  if (!next->warning.empty()) out_.put(c.lines.line(next->warning));
  processes_[at] = std::move(next->process);
  return true;
}

/// Adds a node that is new in the cluster file.
bool shell::add(const std::string& name) {
  if (!config_) return false;
  auto next = config_->prepare(name, true);
  if (!next) {
    out_.put(about_all_.line("cannot start " + name + ": " + sentence(next.error())));
    return false;
  }
  processes_.push_back(std::move(next->process));
  add_child(name);
  launcher_.add(name);
  return true;
}

void shell::start(std::size_t at) {
  const up_process& p = processes_[at];
  child& c = children_[at];
  if (c.state.starts++ > 0 && config_ && p.is_node() && !reload(at)) return;
  const auto failed = [&](const std::string& what, int why) {
    c.state.last_end = what + ": " + std::generic_category().message(why);
    c.state.is_clean_end = false;
    launcher_.could_not_start(at, c.state.last_end, for_good(why), clock::now());
    write_pids();
  };
  if (!p.folder.empty()) {
    std::error_code wrong;
    std::filesystem::create_directories(p.folder, wrong);
    if (wrong) return failed(p.folder, wrong.value());
  }
  auto output = make_pipe();
  auto failure = make_pipe();
  if (!output || !failure) return failed("pipe", errno);
  std::vector<std::string> texts{p.program};
  texts.insert(texts.end(), p.arguments.begin(), p.arguments.end());
  std::vector<char*> arguments;
  arguments.reserve(texts.size() + 1);
  for (std::string& text : texts) arguments.push_back(text.data());
  arguments.push_back(nullptr);

  const pid_t parent = ::getpid();
  const pid_t number = ::fork();
  if (number < 0) return failed("fork", errno);
  if (number == 0)
    become((p.executable.empty() ? p.program : p.executable).c_str(), arguments.data(),
           p.folder.c_str(), output->write.get(), failure->write.get(), p.listening, parent);
  output->write.reset();
  failure->write.reset();
  int why = 0;
  ssize_t got = 0;
  do got = ::read(failure->read.get(), &why, sizeof why);  // until exec has closed it
  while (got < 0 && errno == EINTR);
  if (got == sizeof why) {
    ::waitpid(number, nullptr, 0);
    return failed(p.program, why);
  }
  if (config_ && p.is_node()) {
    config_->keep_build(p);
    const auto file = parse_in(config_->context(), config_->text_of(p.name));
    if (file && options_.follows_file)
      options_.stop_deadline =
          std::max(options_.stop_deadline, time_until_kill(file->cluster.stop_deadline));
    launcher_.stop_deadline(options_.stop_deadline);
  }
  c.requested = false;
  c.group = std::make_unique<process_group>(number, p.is_node(), options_, clock::now());
  c.output = std::move(output->read);
  ::fcntl(c.output.get(), F_SETFL, O_NONBLOCK);
  if (c.heart) c.heart->begin(clock::now());
  launcher_.started(at, clock::now());
  write_pids();
}

void shell::take_signals() {
  signalfd_siginfo info;
  while (::read(signals_.get(), &info, sizeof info) == sizeof info) {
    switch (info.ssi_signo) {
      case SIGCHLD: reap(); break;
      case pulse::heartbeat_signal:
        for (child& c : children_)
          if (c.heart && c.number() == static_cast<pid_t>(info.ssi_pid)) c.heart->on_heartbeat();
        break;
      case SIGINT: launcher_.interrupt(clock::now()); break;
      // They hurry nobody, however often they come: that a terminal has been closed is told by the
      // shell and by the kernel.
      case SIGTERM:
      case SIGHUP: launcher_.stop_all(clock::now()); break;
      case SIGTSTP:
        out_.put(
            about_all_.line("not suspended: the nodes would block while their output is not read; "
                            "`coppice up &` leaves the terminal free"));
        break;
      default: break;
    }
  }
}

void shell::reap() {
  int status = 0;
  for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;) {
    const process_end how = WIFSIGNALED(status) ? process_end{.signal = WTERMSIG(status)}
                                                : process_end{.code = WEXITSTATUS(status)};
    for (child& c : children_)
      if (c.group) c.group->on_reaped(ended, how, clock::now());
  }
  poll_groups();
}

void shell::poll_groups() {
  for (std::size_t i = 0; i < children_.size(); ++i) {
    child& c = children_[i];
    if (!c.group) continue;
    const pid_t before = c.number();
    if (const std::string text = c.group->poll(clock::now()); !text.empty())
      out_.put(c.lines.line(text));
    if (const auto how = c.group->outcome()) on_ended(i, *how);
    else if (c.number() != before) write_pids();
  }
}

void shell::on_ended(std::size_t at, process_end how) {
  child& c = children_[at];
  // Its last output is there already. That of processes outside its group is dropped from now on.
  for (int more = 4; more > 0 && read_output(at);) --more;
  out_.put(c.lines.rest());
  c.output.reset();
  c.group.reset();
  c.state.last_end = to_string(how);
  c.state.is_clean_end = how.signal == 0 && how.code == 0;
  if (how.code == exit_restart) c.requested = true;
  // No command starts a member, so it is started again however it has ended.
  if (processes_[at].is_member && !launcher_.is_stopping(at))
    launcher_.retry(at, c.state.last_end, clock::now());
  else launcher_.ended(at, how, clock::now());
  write_pids();
}

void shell::take_wishes() {
  for (const pid_file::wish& w : pids_->take_wishes()) {
    std::size_t at = 0;
    while (at < processes_.size() && (processes_[at].name != w.node || processes_[at].is_member))
      ++at;
    if (at == processes_.size() && !(w.to_run && add(w.node))) continue;
    if (w.pins_build) {
      if (config_ && config_->pin_build(w.node, w.reverts) && w.reverts) {
        children_[at].requested = false;
        launcher_.replace(at, clock::now());
      }
      continue;
    }
    if (!w.to_run) {
      launcher_.stop(at, clock::now());
      continue;
    }
    child& c = children_[at];
    ++c.state.start_requests;
    if (!c.group || launcher_.is_stopping(at)) c.requested = true;
    launcher_.start_again(at, clock::now());
  }
  write_pids();
}

/// False: there is no more now.
bool shell::read_output(std::size_t at) {
  child& c = children_[at];
  std::array<char, 65'536> some;
  const ssize_t got = ::read(c.output.get(), some.data(), some.size());
  if (got > 0) {
    out_.put(c.lines.feed({some.data(), static_cast<std::size_t>(got)}));
    return true;
  }
  if (got == 0) c.output.reset();  // it has closed both ends; it need not have ended
  return false;
}

/// How it ended should be read; but a terminal that stands still does not keep us waiting without a
/// limit.
void shell::say_the_last() {
  const auto until = clock::now() + std::chrono::seconds{1};
  for (out_.flush(); out_.waiting() && clock::now() < until; out_.flush()) {
    pollfd writable{out_.descriptor(), POLLOUT, 0};
    ::poll(&writable, 1, 100);
  }
}

void shell::write_pids() {
  if (!pids_) return;
  std::map<std::string, process_id> now;
  for (std::size_t i = 0; i < children_.size(); ++i)
    if (launcher_.keeps(i) && processes_[i].is_node())
      now.emplace(processes_[i].name, identify(children_[i].number()).value_or(process_id{}));
  if (const auto written = pids_->write(now); !written)
    out_.put(about_all_.line(written.error().message()));
  if (config_) write_state();
}

void shell::write_state() {
  up_state all{.up = identify(::getpid()).value_or(process_id{}), .context = config_->context()};
  for (std::size_t i = 0; i < children_.size(); ++i) {
    if (processes_[i].is_member) continue;
    if (processes_[i].listening >= 0) {
      all.store = identify(children_[i].number());
      continue;
    }
    process_state& node = all.nodes[processes_[i].name] = children_[i].state;
    node.kept = launcher_.keeps(i);
    node.running = children_[i].group != nullptr;
    node.stopping = launcher_.is_stopping(i);
    node.config_text = config_->text_of(processes_[i].name);
    node.can_revert = config_->can_revert(processes_[i].name);
  }
  if (const auto written = pids_->write_state(write_up_state(all)); !written)
    out_.put(about_all_.line(written.error().message()));
}

}  // namespace

int run_processes(const std::vector<up_process>& processes, const launch_options& options,
                  pid_file* pids, up_config* config) {
  shell s{processes, options, pids, config};
  return s.run();
}

}  // namespace coppice::command
