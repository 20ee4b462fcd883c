// SPDX-License-Identifier: BSD-3-Clause
// The receiver of hooks in the service's demo.
#include <coppice/coppice.hpp>

#include <fstream>
#include <string>

using namespace std::chrono_literals;
namespace http = coppice::http;

namespace {

/// Accepts about 800 hooks per second, and appends their ids to a file. It always rejects every
/// thousandth id.
class receiver : public coppice::actor<http::request> {
 public:
  explicit receiver(const std::string& path) : received_(path, std::ios::app) {}
  coppice::task<http::response> on(const http::request& r) {
    auto working = pause(1ms);
    co_await working;
    const auto id = r.headers.find("idempotency-key");
    if (id == r.headers.end()) co_return http::refusal(400, "Idempotency-Key is missing");
    if (id->second.ends_with("000")) co_return http::refusal(410, "no such hook");
    if (!(received_ << id->second << std::endl)) co_return http::refusal(503, "cannot write");
    co_return http::response{};
  }

 private:
  std::ofstream received_;
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program world{"hooks_world", "Receives hooks."};
  std::string address = "127.0.0.1:9000", file = "hooks.txt";
  world.option("--receiver", address, "where it listens");
  world.option("--file", file, "for the ids of the hooks that it has received");
  return world.run(argc, argv, [&](coppice::children& top) {
    top.add<http::listener>({.id = "door", .backoff = {}},
                            http::listener_options{.address = address},
                            top.add<receiver>("receiver", file));
  });
}
