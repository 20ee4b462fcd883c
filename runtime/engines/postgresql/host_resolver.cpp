// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/host_resolver_private.hpp>

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <cstddef>
#include <memory>
#include <system_error>
#include <thread>

namespace coppice::store::pg {

namespace {

/// How long a lookup may take, if the name has known addresses and if it has none.
constexpr std::chrono::seconds refresh_timeout{2}, first_lookup_timeout{30};

}  // namespace

result<ip_list> look_up_host(const std::string& name) {
  constexpr std::size_t max_ips = 16;
  addrinfo wanted{}, *found = nullptr;
  wanted.ai_socktype = SOCK_STREAM;
  if (const int code = ::getaddrinfo(name.c_str(), nullptr, &wanted, &found); code != 0)
    return error{code == EAI_NONAME || code == EAI_NODATA ? errc::not_found : errc::unreachable,
                 ::gai_strerror(code)};
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner{found, &freeaddrinfo};
  ip_list ips;
  for (; found && ips.size() < max_ips; found = found->ai_next)
    if (std::array<char, NI_MAXHOST> text{};
        ::getnameinfo(found->ai_addr, found->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      ips.emplace_back(text.data());
  return ips;
}

void host_resolver::entry::collect() {
  if (!running.valid() || running.wait_for(clock::duration{}) != std::future_status::ready) return;
  auto found = running.get();
  is_missing = !found && found.error().code() == errc::not_found;
  if (found) {
    known = std::move(*found);
    problem.clear();
    has_warned = false;
    return;
  }
  problem = found.error().why()->what;
}

std::optional<bool> host_resolver::resolves_any_name() {
  std::optional<bool> answer = false;
  for (auto& [name, host] : names_) {
    host.collect();
    if (!host.running.valid() && host.problem.empty()) return true;
    if (host.running.valid() && clock::now() - host.began < refresh_timeout) answer.reset();
  }
  return answer;
}

void host_resolver::refresh(const std::string& name) {
  const std::lock_guard lock{mutex_};
  entry& host = names_[name];
  host.collect();
  if (host.running.valid()) return;
  std::packaged_task<result<ip_list>(const std::string&)> task{ask_};
  host.running = task.get_future();
  host.began = clock::now();
  try {
    std::thread{std::move(task), name}.detach();
  } catch (const std::system_error& failed) {
    host.running = {};
    host.problem = std::string{"cannot start a thread: "} + failed.what();
  }
}

std::optional<result<ip_list>> host_resolver::addresses(const std::string& name,
                                                        const logger& warn) {
  const std::lock_guard lock{mutex_};
  entry& host = names_[name];
  host.collect();
  if (host.running.valid()) {
    if (clock::now() - host.began < (host.known.empty() ? first_lookup_timeout : refresh_timeout))
      return std::nullopt;
    host.problem = "no answer in time";
  }
  // The address of a removed name may belong to another server by now. However, glibc also reports
  // an outage as a missing name if another source follows `dns` in nsswitch.conf.
  const std::optional<bool> is_removed = host.is_missing ? resolves_any_name() : false;
  if (!is_removed.has_value()) return std::nullopt;
  const std::string text = "the DNS lookup of the host \"" + name + "\" failed: " + host.problem;
  if (host.known.empty() || (host.is_missing && *is_removed))
    return result<ip_list>{error{errc::unreachable, text}};
  if (!host.problem.empty() && warn && !std::exchange(host.has_warned, true))
    warn("PostgreSQL: " + text + "; using its last known addresses");
  return result<ip_list>{host.known};
}

}  // namespace coppice::store::pg
