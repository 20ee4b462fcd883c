// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/pids.hpp>

#include <coppice/runtime/command/up_state.hpp>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <system_error>

namespace coppice::command {

using namespace std::chrono_literals;

namespace {

/// Before the name of a node that is to be started: no name begins with it.
constexpr char start_sign = '+', pin_sign = '=', revert_sign = '<';

std::string reason() { return std::generic_category().message(errno); }

/// Names a process, and keeps its number from being given to another one. (glibc 2.36 declares its
/// functions for this without extern "C".)
class process_handle {
 public:
  explicit process_handle(pid_t number) noexcept
      : descriptor_(static_cast<int>(::syscall(SYS_pidfd_open, number, 0))) {}
  ~process_handle() {
    if (descriptor_ >= 0) ::close(descriptor_);
  }
  process_handle(const process_handle&) = delete;
  process_handle& operator=(const process_handle&) = delete;

  bool open() const noexcept { return descriptor_ >= 0; }
  bool ended_within(std::chrono::milliseconds time) const noexcept {
    pollfd end{descriptor_, POLLIN, 0};
    return ::poll(&end, 1, static_cast<int>(std::min<std::int64_t>(time.count(), INT_MAX))) > 0;
  }
  bool signal(int number) const noexcept {
    return ::syscall(SYS_pidfd_send_signal, descriptor_, number, nullptr, 0) == 0;
  }

 private:
  int descriptor_;
};

/// FNV-1a.
std::uint64_t hash(std::string_view text) {
  std::uint64_t h = 14'695'981'039'346'656'037U;
  for (const char c : text) h = (h ^ static_cast<unsigned char>(c)) * 1'099'511'628'211U;
  return h;
}

}  // namespace

std::optional<process_id> identify(pid_t number) {
  std::ifstream file{"/proc/" + std::to_string(number) + "/stat"};
  // The read fails if the process ends meanwhile, and a stream iterator would then throw.
  std::string text;
  std::getline(file, text, '\0');
  // The second field is the program's name in brackets, which may hold anything.
  const auto bracket = text.rfind(')');
  if (bracket == std::string::npos) return std::nullopt;
  std::istringstream rest{text.substr(bracket + 1)};
  std::string field;
  constexpr int thread_count = 20, start_time = 22;
  bool is_zombie = false;
  for (int i = 3; i < start_time; ++i) {
    rest >> field;
    if (i == 3) is_zombie = field == "Z" || field == "X";
    // The state is the main thread's. Ports and locks are held until the last thread has exited.
    if (i == thread_count && is_zombie && (field == "1" || field == "0")) return std::nullopt;
  }
  process_id id{.number = number};
  rest >> id.started;
  return rest ? std::optional{id} : std::nullopt;
}

result<void> send_signal(const process_id& to, int signal) {
  const std::string name = "process " + std::to_string(to.number);
  const error gone{errc::not_found, name + " has ended"};
  const process_handle process{to.number};
  if (!process.open()) {
    if (errno == ESRCH) return gone;
    return error{errc::failed, name + ": " + reason()};
  }
  const auto there = identify(to.number);
  // Where /proc hides the processes of others, one that is there cannot be looked at.
  if (there ? *there != to : process.ended_within(0ms)) return gone;
  if (there && process.signal(signal)) return {};
  if (!there || errno == EPERM)
    return error{errc::denied, name + " is running as another user: no permission to signal it"};
  if (errno == ESRCH) return gone;
  return error{errc::failed, name + ": " + reason()};
}

bool has_ended(const process_id& who, std::chrono::milliseconds within) {
  const process_handle process{who.number};
  if (!process.open()) return errno == ESRCH;
  return identify(who.number) != who || process.ended_within(within);
}

result<std::string> runtime_folder() {
  // Not below XDG_RUNTIME_DIR: a service has none, and it goes with the last log-out.
  const char* given = std::getenv("COPPICE_RUNTIME_DIR");  // NOLINT(concurrency-mt-unsafe)
  const std::string folder =
      given && *given ? std::string{given} : "/tmp/coppice-" + std::to_string(::getuid());
  if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST)
    return error{errc::failed, folder + ": " + reason()};
  struct stat is {};
  if (::lstat(folder.c_str(), &is) != 0) return error{errc::failed, folder + ": " + reason()};
  if (!S_ISDIR(is.st_mode) || is.st_uid != ::getuid() || (is.st_mode & 022) != 0)
    return error{errc::denied, folder + " is not a folder that only you can write to"};
  return folder;
}

result<void> replace_private_file(const std::string& path, const std::string& text) {
  std::string next = path + ".XXXXXX";
  const int file = ::mkostemp(next.data(), O_CLOEXEC);
  if (file < 0) return error{errc::failed, path + ": " + reason()};
  errno = ENOSPC;  // a short write sets no error
  const bool written = ::write(file, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  if (::close(file) == 0 && written && std::rename(next.c_str(), path.c_str()) == 0) return {};
  const std::string why = reason();
  ::unlink(next.c_str());
  return error{errc::failed, path + ": " + why};
}

pid_file::pid_file(const std::string& folder, const std::string& cluster,
                   const std::string& config_path) {
  std::error_code failed;
  const auto whole = std::filesystem::weakly_canonical(config_path, failed);
  char digits[20];
  std::snprintf(digits, sizeof digits, "%016llx",
                static_cast<unsigned long long>(hash(failed ? config_path : whole.string())));
  own_path_ = folder + '/' + cluster + '-' + digits + ".pids";
  use(own_path_);
  if (!failed && !running_context()) follow_moved_link(folder, cluster, whole);
}

void pid_file::use(const std::string& path) {
  path_ = path;
  wishes_path_ = path_ + ".stop";
}

std::optional<up_context> pid_file::running_context() const {
  const auto published = read_up_state(state());
  if (!published || identify(published->up.number) != published->up) return std::nullopt;
  return published->context;
}

void pid_file::follow_moved_link(const std::string& folder, const std::string& cluster,
                                 const std::string& config_file) {
  namespace fs = std::filesystem;
  std::error_code failed, unresolved;
  for (fs::directory_iterator each{folder, failed}, end; each != end; each.increment(failed)) {
    const std::string name = each->path().filename();
    if (!name.starts_with(cluster + '-') || !name.ends_with(".pids")) continue;
    use(each->path());
    const auto context = running_context();
    if (context && fs::weakly_canonical(context->config_path, unresolved) == config_file) return;
  }
  use(own_path_);
}

pid_file::~pid_file() {
  if (lock_ < 0) return;
  if (written_) ::unlink(path_.c_str());
  ::unlink(wishes_path_.c_str());
  ::unlink((path_ + ".state").c_str());
  if (wishes_ >= 0) ::close(wishes_);
  ::close(lock_);
}

result<void> pid_file::take() {
  use(own_path_);
  const std::string name = path_ + ".lock";
  lock_ = ::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (lock_ < 0) return error{errc::failed, name + ": " + reason()};
  if (::flock(lock_, LOCK_EX | LOCK_NB) != 0) {
    ::close(std::exchange(lock_, -1));
    return error{errc::already_started, "this cluster is up already on this machine"};
  }
  ::unlink(wishes_path_.c_str());  // one that was killed has left it behind
  // Open for writing too, it has no end when a writer has gone.
  if (::mkfifo(wishes_path_.c_str(), 0600) == 0)
    wishes_ = ::open(wishes_path_.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (wishes_ < 0) return error{errc::failed, wishes_path_ + ": " + reason()};
  return {};
}

result<void> pid_file::write(const std::map<std::string, process_id>& nodes) {
  const std::string next = path_ + ".next";
  {
    std::ofstream file{next, std::ios::trunc};
    for (const auto& [name, id] : nodes)
      file << name << ' ' << id.number << ' ' << id.started << '\n';
    file.flush();
    if (!file) return error{errc::failed, next + ": cannot be written"};
  }
  if (std::rename(next.c_str(), path_.c_str()) != 0)
    return error{errc::failed, path_ + ": " + reason()};
  written_ = true;
  return {};
}

result<void> pid_file::write_state(const std::string& text) const {
  return replace_private_file(path_ + ".state", text);
}

std::string pid_file::state() const {
  std::ifstream file{path_ + ".state"};
  return {std::istreambuf_iterator<char>{file}, {}};
}

void pid_file::touch() const {
  for (const std::string& name : {path_, wishes_path_, path_ + ".lock", path_ + ".state"})
    ::utimensat(AT_FDCWD, name.c_str(), nullptr, 0);
}

std::vector<pid_file::wish> pid_file::take_wishes() {
  std::string text;
  char some[512];
  for (ssize_t got = 0; (got = ::read(wishes_, some, sizeof some)) > 0;)
    text.append(some, static_cast<std::size_t>(got));
  std::istringstream words{text};
  std::vector<wish> all;
  for (std::string word; words >> word;) {
    const bool to_run = word.starts_with(start_sign);
    const bool reverts = word.starts_with(revert_sign),
               pins = reverts || word.starts_with(pin_sign);
    all.push_back({to_run || pins ? word.substr(1) : word, to_run, pins, reverts});
  }
  return all;
}

std::map<std::string, process_id> pid_file::all() const {
  std::map<std::string, process_id> nodes;
  std::ifstream file{path_};
  std::string name;
  process_id id;
  while (file >> name >> id.number >> id.started) nodes.emplace(name, id);
  return nodes;
}

std::map<std::string, process_id> pid_file::read() const {
  auto nodes = all();
  std::erase_if(nodes, [](const auto& n) { return identify(n.second.number) != n.second; });
  return nodes;
}

bool pid_file::stop(const std::string& node) const {
  return all().contains(node) && tell(node + '\n');
}

bool pid_file::start(const std::string& node) const { return tell(start_sign + node + '\n'); }

bool pid_file::pin_build(const std::string& node, bool reverts) const {
  return tell((reverts ? revert_sign : pin_sign) + node + '\n');
}

bool pid_file::tell(const std::string& line) const {
  const int to = ::open(wishes_path_.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC);
  if (to < 0) return false;
  const auto pipe_before = ::signal(SIGPIPE, SIG_IGN);  // `up` may have ended just now
  const bool told = ::write(to, line.data(), line.size()) == static_cast<ssize_t>(line.size());
  ::signal(SIGPIPE, pipe_before);
  ::close(to);
  return told;
}

}  // namespace coppice::command
