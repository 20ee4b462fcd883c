// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "servers.hpp"

namespace servers {

/// A RabbitMQ cluster whose user is guest; or one that is `secured`, by TLS with certificates on
/// both sides, whose user `shop` has a password.
class rabbitmq {
 public:
  static constexpr const char* password = "a carrot a day";

  explicit rabbitmq(std::size_t size, bool secured = false) : rabbitmq() {
    const std::string script = "/usr/lib/rabbitmq/bin/rabbitmq-server";
    const std::string root = root_of("rabbitmq-server", script);
    // An Erlang that is not installed has to be told where it is; one that is, where its further
    // parts are.
    if (!root.empty() && fs::exists(root + "/usr/lib/erlang/bin"))
      said_by("cd '" + root +
              "/usr/lib/erlang/bin' && sed -i 's:\\(=.\\{0,1\\}\\)/usr/lib/erlang:\\1" + root +
              "/usr/lib/erlang:' erl start ../erts-*/bin/erl");
    std::ofstream{here_.path / ".erlang.cookie"} << "coppicetests";
    fs::permissions(here_.path / ".erlang.cookie", fs::perms::owner_read);
    std::ofstream{here_.path / "plugins"} << "[].\n";
    std::string nodes;
    const std::string erlang = "+S 1:1 +sbwt none -kernel inet_dist_use_interface {127,0,0,1}";
    const std::string epmd = std::to_string(test_ports::free_port());
    const std::string path = "PATH=" + root + "/usr/bin:" + ::getenv("PATH");
    names_ = std::make_unique<server>(
        std::vector<std::string>{"env", path, "epmd", "-address", "127.0.0.1", "-port", epmd}, root,
        here_.path / "epmd.out");
    erl_ =
        "env HOME='" + here_.path.string() + "' '" + path + "' ERL_EPMD_PORT=" + epmd +
        " erl +S 1:1 +sbwt none -noshell -start_epmd false -dist_listen false -sname ctl@localhost";
    std::string security;
    if (secured) {
      make_certificates(here_);
      std::ofstream{file("password")} << password;
      security = "default_user = shop\ndefault_pass = " + std::string{password} +
                 "\nssl_options.cacertfile = " + file("ca.crt") +
                 "\nssl_options.certfile = " + file("server.crt") +
                 "\nssl_options.keyfile = " + file("server.key") +
                 "\nssl_options.verify = verify_peer\nssl_options.fail_if_no_peer_cert = true\n";
    }
    for (std::size_t i = 1; i <= size; ++i) {
      const std::string name = "r" + std::to_string(i), at = (here_.path / name).string();
      ports_.push_back(test_ports::free_port());
      // Only the servers started so far: version 4 waits for all that are listed.
      nodes += "cluster_formation.classic_config.nodes." + std::to_string(i) + " = " + name +
               "@localhost\n";
      std::ofstream{at + ".conf"} << "cluster_formation.peer_discovery_backend = classic_config\n"
                                  << nodes << "disk_free_limit.absolute = 50MB\n"
                                  << security;
      if (secured) {
        tls_ports_.push_back(test_ports::free_port());
        std::ofstream{at + ".conf", std::ios::app}
            << "listeners.ssl.default = 127.0.0.1:" << tls_ports_.back() << '\n';
      }
      std::vector<std::string> command{
          "env",
          "HOME=" + here_.path.string(),
          path,
          "ERL_LIBS=" + root + "/usr/lib/erlang/lib",
          "ERL_CRASH_DUMP_BYTES=0",
          "ERL_FLAGS=" + erlang,
          "ERL_EPMD_PORT=" + epmd,
          "ERL_EPMD_ADDRESS=127.0.0.1",
          "RABBITMQ_NODENAME=" + name + "@localhost",
          "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
          "RABBITMQ_NODE_PORT=" + std::to_string(ports_.back()),
          "RABBITMQ_DIST_PORT=" + std::to_string(test_ports::free_port()),
          "RABBITMQ_MNESIA_BASE=" + at,
          "RABBITMQ_LOG_BASE=" + at + "-log",
          "RABBITMQ_PID_FILE=" + at + ".pid",
          "RABBITMQ_CONFIG_FILE=" + at + ".conf",
          "RABBITMQ_ENABLED_PLUGINS_FILE=" + (here_.path / "plugins").string(),
          "RABBITMQ_CONF_ENV_FILE=/dev/null",
          "sh",
          "-c",
          "exec " + root + script};
      all_.push_back(std::make_unique<server>(std::move(command), root, at + ".out"));
      // Two that begin at the same time do not find each other, and are two clusters.
      await_start(i - 1);
      wait_until("RabbitMQ joins its cluster", [&] { return i == 1 || has_joined(name); });
    }
  }
  ~rabbitmq() {
    for (std::size_t i = 0; i < all_.size(); ++i) kill(i);
  }

  std::string url() const {
    std::string text = tls_ports_.empty() ? "amqp://" : "amqps://shop@";
    for (const int port : tls_ports_.empty() ? ports_ : tls_ports_)
      text += (text.ends_with('/') || text.ends_with('@') ? "localhost:" : ",localhost:") +
              std::to_string(port);
    return text;
  }
  std::string file(const char* name) const { return here_.path / name; }
  std::size_t size() const noexcept { return all_.size(); }
  /// The machine of Erlang, not the script that has started it.
  void kill(std::size_t i) {
    signal(i, SIGKILL);
    all_[i]->kill();
  }
  void signal(std::size_t i, int number) const {
    std::ifstream in{here_.path / ("r" + std::to_string(i + 1) + ".pid")};
    if (pid_t vm = 0; in >> vm) ::kill(vm, number);
  }
  /// A cluster of one is started again, with further lines in its file.
  void configure(const std::string& lines) {
    kill(0);
    std::ofstream{here_.path / "r1.conf", std::ios::app} << lines << '\n';
    start(0);
    await_start(0);
  }
  /// Calls "module, function, [arguments]" on the first server, as rabbitmqctl does, but faster.
  void call(const std::string& what) const {
    said_by("ERL_CRASH_DUMP_BYTES=0 " + erl_ + " -eval 'ok = rpc:call(r1@localhost, " + what +
            ", 60000), halt().' 2>&1");
  }
  void set_policy(const std::string& queue, const std::string& key, int value) const {
    const auto binary = [](const std::string& text) { return "<<\"" + text + "\">>,"; };
    call("rabbit_policy, set, [" + binary("/") + binary(queue) + binary(queue) + "[{" +
         binary(key) + std::to_string(value) + "}], 0," + binary("queues") + "<<>>]");
  }
  /// It loses its disk.
  void begin_anew() {
    kill(0);
    fs::remove_all(here_.path / "r1");
    start(0);
    await_start(0);
  }
  void start(std::size_t i) {
    fs::remove(here_.path / ("r" + std::to_string(i + 1) + ".pid"));
    all_[i]->start();
  }
  /// On a loaded machine a start takes more than a minute.
  void await_start(std::size_t i) const {
    const auto deadline = std::chrono::steady_clock::now() + 5min;
    while (!answers(i)) {
      if (all_[i]->has_ended() || std::chrono::steady_clock::now() > deadline)
        FAIL("RabbitMQ did not start: "
             << said_by("tail -n 20 '" + file("r") + std::to_string(i + 1) + ".out'"));
      std::this_thread::sleep_for(50ms);
    }
  }
  bool answers(std::size_t i) const {
    const int one = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_port = htons(static_cast<std::uint16_t>(ports_[i]));
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const timeval timeout{2, 0};
    ::setsockopt(one, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    const char hello[] = {'A', 'M', 'Q', 'P', 0, 0, 9, 1};
    char first = 0;
    const bool well = ::connect(one, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0 &&
                      ::send(one, hello, sizeof hello, MSG_NOSIGNAL) == sizeof hello &&
                      ::recv(one, &first, 1, 0) == 1;
    ::close(one);
    return well;
  }

 private:
  /// Delegating to this makes the destructor stop the servers if a later one fails to start.
  rabbitmq() = default;

  bool has_joined(const std::string& name) const {
    std::ifstream log{here_.path / "r1-log" / "r1@localhost.log"};
    const std::string all{std::istreambuf_iterator<char>{log}, {}};
    return all.find("node " + name + "@localhost up") != std::string::npos;
  }

  const folder here_;
  std::string erl_;  ///< the command that starts an Erlang client
  std::vector<int> ports_, tls_ports_;
  std::unique_ptr<server> names_;  ///< by which they find each other
  std::vector<std::unique_ptr<server>> all_;
};

}  // namespace servers
