// SPDX-License-Identifier: BSD-3-Clause
// Forwards the traffic between two nodes of transfers.py. SIGUSR1 cuts it, and SIGUSR2 restores it.
#include <cluster/relay.hpp>

#include <csignal>
#include <cstdio>
#include <exception>

int main(int argc, char** argv) {
  if (argc < 3 || argc % 2 == 0) {
    std::fprintf(stderr, "usage: transfers_relay SOCKET TO-SOCKET [SOCKET TO-SOCKET]...\n");
    return 2;
  }
  sigset_t ours;
  sigemptyset(&ours);
  for (const int signal : {SIGUSR1, SIGUSR2, SIGINT, SIGTERM}) sigaddset(&ours, signal);
  pthread_sigmask(SIG_BLOCK, &ours, nullptr);
  try {
    std::vector<local::relay::way> ways;
    for (int i = 1; i < argc; i += 2) ways.push_back({argv[i], argv[i + 1]});
    local::relay between{std::move(ways)};
    for (;;) {
      int signal = 0;
      sigwait(&ours, &signal);
      if (signal == SIGUSR1) between.cut();
      else if (signal == SIGUSR2) between.heal();
      else return 0;
    }
  } catch (const std::exception& e) {
    std::fprintf(stderr, "transfers_relay: %s\n", e.what());
    return 1;
  }
}
