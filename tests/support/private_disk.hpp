// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include <fstream>
#include <string>

namespace tools {

/// Lets an ordinary user mount file systems, if the system allows that. The process keeps its user
/// and group ids: without a mapping for them, it could create no file on a new file system.
inline bool enter_user_namespace() {
  const auto write_setting = [](const std::string& name, const std::string& text) {
    std::ofstream file{"/proc/self/" + name};
    return (file << text).flush().good();
  };
  const std::string user = std::to_string(::geteuid());
  const std::string group = std::to_string(::getegid());
  return ::unshare(CLONE_NEWUSER) == 0 && write_setting("setgroups", "deny") &&
         write_setting("uid_map", user + ' ' + user + " 1") &&
         write_setting("gid_map", group + ' ' + group + " 1");
}

/// Mounts a tmpfs that only this process sees, with `options` such as "size=1m". Call it in a child
/// process that has one thread. False: the system forbids it, and the test should report a skip.
inline bool mount_private_disk(const std::string& directory, const char* options = "") {
  return (::geteuid() == 0 || enter_user_namespace()) && ::unshare(CLONE_NEWNS) == 0 &&
         ::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
         ::mount("none", directory.c_str(), "tmpfs", 0, options) == 0;
}

}  // namespace tools
