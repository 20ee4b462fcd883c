// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/member_directory_private.hpp>

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <cerrno>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

namespace coppice::store {

namespace {

std::string address_list(const std::vector<std::string>& addresses) {
  std::string text;
  for (const std::string& at : addresses) text += (text.empty() ? "" : ", ") + at;
  return text;
}

/// Whether the members that answer run from another directory than this one.
bool is_served_from_elsewhere(const store_config& store, const std::vector<std::string>& addresses,
                              const member_api& api, const server_options& with) {
  const auto is_in_use = [&] {
    for (std::size_t number = 1; number <= addresses.size(); ++number)
      if (is_member_running(store, number)) return true;
    return false;
  };
  if (is_in_use()) return false;
  for (std::size_t number = 1; number <= addresses.size(); ++number)
    // Without access to the lock, its state is unknown.
    if (::access(member_data_directory(store, number).c_str(), F_OK) == 0 &&
        (::access(member_lock_file(store, number).c_str(), R_OK) == 0 || errno == ENOENT) &&
        api.status(with, addresses[number - 1]).is != member_status::role::unreachable)
      return !is_in_use();  // the member may have been started meanwhile
  return false;
}

}  // namespace

std::string member_data_directory(const store_config& store, std::size_t number) {
  return store.directory + "/member-" + std::to_string(number);
}

std::string member_lock_file(const store_config& store, std::size_t number) {
  return member_data_directory(store, number) + ".lock";
}

bool is_member_running(const store_config& store, std::size_t number) {
  const unique_fd file{::open(member_lock_file(store, number).c_str(), O_RDONLY | O_CLOEXEC)};
  struct flock whole {};
  whole.l_type = F_RDLCK;
  return ::fcntl(file.get(), F_OFD_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
}

result<std::string> check_store_directory(const store_config& store, const member_api& api,
                                          const server_options& with) {
  const std::vector<std::string> used = servers_in(with.url).all,
                                 wanted = servers_in(store.url).all;
  const bool is_copy = is_served_from_elsewhere(store, used, api, with);
  if (!is_copy && used == wanted) return std::string{};
  const std::string advice =
      "To move members, list them in `members` of [store]. For an independent copy, delete the "
      "copied directory and restore a backup; see docs/operating/replicas.md";
  const std::string copy = store.directory + " is a copy, or has one: the members at " +
                           address_list(used) + " run from another directory";
  if (used == wanted) return copy + ", and this cluster shares their data. " + advice;
  const std::string conflict = "`port` in [store] and the nodes' hosts give " +
                               address_list(wanted) + ", but " + membership_file(store) +
                               " takes precedence. ";
  if (is_copy) return error{errc::invalid, copy + ". " + conflict + advice};
  return "the members stay at " + address_list(used) + ": " + conflict + advice;
}

std::function<result<std::unique_ptr<database>>(server_options&)> checking_directory(
    const store_config& store, const detail::engine& engine, std::string warned) {
  return [store, &engine, warned = std::move(warned)](
             server_options& to) mutable -> result<std::unique_ptr<database>> {
    auto opened = engine.open_store(to);
    if (!opened) return opened;
    const auto warning = check_store_directory(store, *engine.members, to);
    if (!warning) return error{errc::unreachable, warning.error().why()->what};
    if (std::exchange(warned, *warning) != *warning && !warned.empty() && to.warn) to.warn(warned);
    return opened;
  };
}

}  // namespace coppice::store
