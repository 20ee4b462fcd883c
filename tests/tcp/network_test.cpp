// SPDX-License-Identifier: BSD-3-Clause
// Lookups, dials and socket options of the real network. A fake resolver replaces DNS.
#include "eventually.hpp"
#include "scratch.hpp"

#include <coppice/actors/system.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/tcp/asio_network_private.hpp>
#include <coppice/runtime/tcp/network_thread_private.hpp>
#include <coppice/runtime/wire/lookup_queue_private.hpp>

#include <doctest/doctest.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

using namespace std::chrono_literals;
using namespace tools;

namespace {

namespace tcp = coppice::tcp;
namespace wire = coppice::wire;
using address_list = std::vector<wire::socket_address>;

wire::socket_address ip(const std::string& text) {
  return wire::look_up({text, "0", {}}, true).value().front();
}

/// Never accepts. The kernel completes about `backlog` connections, and ignores further ones.
struct passive_server {
  explicit passive_server(int backlog = 1'000) {
    const wire::socket_address any_port = ip("127.0.0.1");
    REQUIRE(::bind(socket.get(), any_port.get(), any_port.length) == 0);
    REQUIRE(::listen(socket.get(), backlog) == 0);
    address = to_string(wire::own_address(socket.get()));
  }
  std::string as(const std::string& host) const { return host + address.substr(address.find(':')); }

  coppice::unique_fd socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::string address;
};

/// Every name has `addresses`. The lookup of a name that begins with "slow" waits for `release`.
class fake_dns_network {
 public:
  explicit fake_dns_network(const address_list& addresses = {ip("127.0.0.1")})
      : network_(tcp::make_asio_network(
            std::make_shared<tcp::network_thread>(&coppice::detail::core_of(home_)),
            [addresses, count = lookups_, gate = gate_.get_future().share()](const wire::place& p) {
              ++*count;
              if (p.host.starts_with("slow")) gate.wait();
              return addresses;
            })) {}
  ~fake_dns_network() { network_->stop(); }

  tcp::network& network() { return *network_; }
  void release() { gate_.set_value(); }
  int lookups() const { return *lookups_; }

  void dial(const std::string& address, std::chrono::milliseconds timeout = 2min) {
    network_->dial(address, timeout, [this](coppice::result<std::unique_ptr<tcp::transport>> link) {
      const std::lock_guard lock{mutex_};
      outcomes_.push_back(link ? "connected" : link.error().why()->what);
      if (link) links_.push_back(std::move(*link));
    });
  }
  /// How many dials have ended with `text`.
  long count(const std::string& text) {
    const std::lock_guard lock{mutex_};
    return std::count_if(outcomes_.begin(), outcomes_.end(),
                         [&](const std::string& x) { return x.find(text) != std::string::npos; });
  }
  bool reaches(long expected, const std::string& text) {
    return eventually_equals([&] { return count(text); }, expected);
  }
  tcp::transport& first_link() { return *links_.front(); }

 private:
  coppice::system home_;
  std::promise<void> gate_;
  const std::shared_ptr<std::atomic<int>> lookups_ = std::make_shared<std::atomic<int>>(0);
  const std::unique_ptr<tcp::network> network_;
  std::mutex mutex_;
  std::vector<std::string> outcomes_;
  std::vector<std::unique_ptr<tcp::transport>> links_;
};

/// An option of this process's socket that is connected to `address`.
int option_of_link(const std::string& address, int level, int option) {
  int value = -1;
  socklen_t size = sizeof value;
  for (int descriptor = 0; descriptor < 1'024; ++descriptor)
    if (to_string(wire::peer_address(descriptor)) == address)
      ::getsockopt(descriptor, level, option, &value, &size);
  return value;
}

}  // namespace

TEST_CASE("lookups wait for their turn, and a name that has resolved overtakes those that hang") {
  const passive_server server;
  fake_dns_network net;
  net.dial(server.as("healthy"));
  REQUIRE(net.reaches(1, "connected"));

  for (int i = 0; i < 200; ++i) net.dial(server.as("slow-" + std::to_string(i)));
  net.dial(server.as("slow-0"), 1ms);
  net.dial(server.as("slow-199"), 1ms);  // must not cancel the lookup that it shares
  net.dial(server.as("abandoned"), 1ms);
  net.dial(server.as("healthy"));
  CHECK(net.reaches(2, "connected"));
  CHECK(net.reaches(1, "the host 'slow-0' was not found within 1 ms"));
  CHECK(net.reaches(2, "could not start within 1 ms"));
  CHECK(net.lookups() <= 2 + 96);

  net.release();
  CHECK(net.reaches(202, "connected"));
  CHECK(net.lookups() == 202);
}

TEST_CASE("names whose lookups have timed out leave threads to new names") {
  wire::lookup_queue queue{{.answered = 3, .unknown = 2, .unanswered = 1}};
  const auto start = [&](const std::string& hosts) {
    for (const char host : hosts) queue.add({host});
    std::string started;
    while (const auto host = queue.next()) {
      queue.on_started(*host);
      started += *host;
    }
    return started;
  };
  CHECK(start("yx") == "yx");
  queue.on_finished("x", false);
  queue.on_finished("y", false);
  CHECK(start("xy") == "x");
  CHECK(start("a") == "a");
  queue.on_finished("a", true);
  queue.on_finished("x", false);
  CHECK(start("x") == "y");

  queue.cancel("x");
  for (std::size_t i = 0; i < wire::lookup_queue::max_remembered; ++i)
    queue.on_finished(std::to_string(i), true);
  CHECK(start("x") == "x");  // its rank is forgotten
}

TEST_CASE("a dial reaches a host's later addresses, also behind many of the other family") {
  const passive_server server;
  address_list addresses(40, ip("::ffff:127.0.0.2"));
  addresses.resize(48, ip("127.0.0.2"));
  addresses.push_back(ip("127.0.0.1"));
  fake_dns_network net{addresses};
  net.dial(server.as("many"));
  CHECK(net.reaches(1, "connected"));
}

TEST_CASE("dials in flight raise the soft limit on descriptors and leave a reserve") {
  rlimit limit{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  if (limit.rlim_max != 256) {  // a hard limit cannot be raised again, so use another process
    const std::string command = "ulimit -n 256 && ulimit -Sn 64 && '" +
                                std::filesystem::read_symlink("/proc/self/exe").string() +
                                "' --test-case='dials in flight raise*'";
    CHECK(std::system(command.c_str()) == 0);  // NOLINT(concurrency-mt-unsafe)
    return;
  }
  const passive_server unresponsive{0};
  fake_dns_network net;
  for (int i = 0; i < 300; ++i) net.dial(unresponsive.address);
  net.dial("no port");
  REQUIRE(net.reaches(1, "not a valid address"));
  const long admitted = 300 - net.count("too few file descriptors are left");
  CHECK(admitted > 200);
  CHECK(admitted <= 240);
}

TEST_CASE("the kernel takes little for a peer that does not read, and probes a quiet one") {
  const passive_server server;
  const int receive_buffer = 65'536;
  ::setsockopt(server.socket.get(), SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
  fake_dns_network net;
  net.dial(server.address);
  REQUIRE(net.reaches(1, "connected"));

  const std::string bytes(8'000'000, 'x');
  std::string_view rest = bytes;
  for (int i = 0; i < 10; ++i) net.first_link().write(rest);
  CHECK(bytes.size() - rest.size() < 500'000);

  const auto tcp_option = [&](int name) {
    return option_of_link(server.address, IPPROTO_TCP, name);
  };
  CHECK(option_of_link(server.address, SOL_SOCKET, SO_KEEPALIVE) == 1);
  CHECK(tcp_option(TCP_KEEPIDLE) == 60);
  CHECK(tcp_option(TCP_KEEPINTVL) * tcp_option(TCP_KEEPCNT) == 1'215);
}

TEST_CASE("only its owner may connect to a listener's Unix socket") {
  const scratch folder;
  fake_dns_network net;
  const std::string path = folder.path / "socket";
  const auto port = net.network().listen("unix:" + path, {}).value();
  CHECK(std::filesystem::status(path).permissions() == std::filesystem::perms{0600});
}
