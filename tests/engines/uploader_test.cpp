// SPDX-License-Identifier: BSD-3-Clause
// The manual's TCP client behind HAProxy.
#include "tcp/uploader.hpp"
#include "eventually.hpp"
#include "ports.hpp"
#include "scratch.hpp"
#include "servers.hpp"
#include "tcp/actors.hpp"

#include <coppice/actors/outside.hpp>

#include <doctest/doctest.h>

#include <fstream>
#include <string>

using namespace tcp_tests;
using namespace tools;

namespace {

class report_collector : public coppice::actor<tcp::frame> {
 public:
  report_collector(history* seen, const tcp::accepted& a) : seen_(*seen), socket_(a.socket) {}

  void on(const tcp::frame& f) {
    if (f.bytes == "ping") socket_.write("pong");
    else seen_.add(f.bytes);
  }

 private:
  history& seen_;
  tcp::socket socket_;
};

}  // namespace

TEST_CASE(
    "the manual's client delivers its messages behind a proxy whose server is down at first") {
  const scratch folder;
  const std::string front = test_ports::free_address(), back = test_ports::free_address();
  const std::string root = servers::root_of("haproxy", "/usr/sbin/haproxy");
  const std::string file = folder.path / "haproxy.cfg";
  std::ofstream{file} << "global\n maxconn 50\n nbthread 1\n log stdout format raw daemon\n"
                      << "listen reports\n mode tcp\n log global\n option tcplog\n retries 0\n"
                      << " timeout connect 60s\n timeout client 1h\n timeout server 1h\n"
                      << " bind " << front << "\n server alpha " << back << '\n';
  const servers::server proxy{
      {root + "/usr/sbin/haproxy", "-db", "-f", file}, root, folder.path / "log"};

  history seen;
  coppice::system home;
  coppice::ref<manual_client::report> reports;
  coppice::supervised_tree client_tree{home, "client", [&](coppice::children& top) {
                                         reports = manual_client::add_uploader(top, front);
                                       }};
  client_tree.wait_until_up(60s).value();
  history sent;
  for (int i = 0; i < 500; ++i) {
    REQUIRE(coppice::outside{home}.offer(reports, manual_client::report{std::to_string(i)}));
    sent.add(std::to_string(i));
  }
  // "SC" ends a connection that HAProxy has accepted, and that its server has refused.
  REQUIRE(eventually([&] {
    const std::string log = folder.text("log");
    return log.find(" SC ") != log.rfind(" SC ");
  }));

  coppice::supervised_tree server_tree{
      home, "server", [&](coppice::children& top) {
        top.add<tcp::listener>("listener",
                               tcp::listener_options{.address = back, .delimiter = "\n"},
                               top.dynamic<report_collector, tcp::accepted>("connections", &seen));
      }};
  CHECK(eventually_equals([&] { return seen.text(); }, sent.text()));
}
