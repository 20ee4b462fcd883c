// SPDX-License-Identifier: BSD-3-Clause
#include "determinism.hpp"

#include <sys/resource.h>
#include <sys/single_threaded.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <ctime>

namespace determinism {
namespace {

/// Allows for a simulation under a sanitizer on a slow machine.
constexpr rlim_t processor_seconds = 1'200;

std::atomic<const char*> latest_use{nullptr};

void record(const char* use) { latest_use.store(use, std::memory_order_relaxed); }

}  // namespace

// The linker's --wrap sends the program's calls of NAME to __wrap_NAME.
int real_socket(int domain, int type, int protocol) asm("__real_socket");
int recorded_socket(int domain, int type, int protocol) asm("__wrap_socket");
int recorded_socket(int domain, int type, int protocol) {
  // Opening a store file looks for its server's Unix socket, which depends only on that folder.
  if (domain != AF_UNIX) record("opens a network socket");
  return real_socket(domain, type, protocol);
}

int real_nanosleep(const timespec* time, timespec* left) asm("__real_nanosleep");
int recorded_nanosleep(const timespec* time, timespec* left) asm("__wrap_nanosleep");
int recorded_nanosleep(const timespec* time, timespec* left) {
  record("sleeps");
  return real_nanosleep(time, left);
}

void limit_processor_time() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_CPU, &limit) != 0) return;
  limit.rlim_cur = std::min(limit.rlim_cur, processor_seconds);
  ::setrlimit(RLIMIT_CPU, &limit);
}

const char* use_of_real_time() {
  // Every system of CAF 1.1 has an idle thread that joins the threads of detached actors.
#if !defined(COPPICE_CAF_STARTS_A_THREAD)
  if (__libc_single_threaded == 0) return "starts a thread";
#endif
  rusage children{};
  ::getrusage(RUSAGE_CHILDREN, &children);
  if (children.ru_minflt > 0) return "starts a process";
  return latest_use.load(std::memory_order_relaxed);
}

}  // namespace determinism
