// SPDX-License-Identifier: BSD-3-Clause
// The sender and the receiver of hooks in the service's demo.
#include <coppice/runtime/http/door.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/node/node.hpp>

#include <cstdio>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

using namespace std::chrono_literals;
namespace http = coppice::http;

namespace {

/// A file with a line for each hook, which survives a kill of this process.
class list {
 public:
  explicit list(const std::string& path) : file_(std::fopen(path.c_str(), "a"), &std::fclose) {
    if (!file_) throw std::runtime_error{"cannot write " + path};
  }
  void add(const std::string& id) {
    std::fprintf(file_.get(), "%s\n", id.c_str());
    std::fflush(file_.get());
  }

 private:
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
};

/// Accepts about 800 hooks per second, and always rejects those whose body asks for it.
class receiver : public coppice::actor<http::request> {
 public:
  explicit receiver(const std::string& path) : received_(path) {}
  coppice::task<http::response> on(const http::request& r) {
    auto working = pause(1ms);
    co_await working;
    if (r.body == "never") co_return http::refusal(410, "no such hook");
    received_.add(r.headers.at("idempotency-key"));
    co_return http::response{};
  }

 private:
  list received_;
};

struct tick {};

/// Sends some 2,400 hooks a second, each until it is accepted.
class sender : public coppice::actor<tick> {
 public:
  sender(coppice::ref<http::fetch> web, std::string door, std::string to, std::uint64_t count,
         const std::string& path, coppice::stopper end)
      : web_(std::move(web)),
        door_(std::move(door)),
        to_(std::move(to)),
        left_(count),
        count_(count),
        accepted_(path),
        end_(std::move(end)) {}
  void started() { send_every(10ms, tick{}); }
  void on(const tick&) {
    for (int i = 0; i < 24 && left_ > 0 && under_way_ < 256; ++i) post(left_--);
  }

 private:
  void post(std::uint64_t id) {
    ++under_way_;
    http::fetch hook{.method = "POST", .body = id % 1'000 == 0 ? "never" : "hello"};
    hook.url = "http://" + door_ + "/?id=" + std::to_string(id) + "&url=http://" + to_ + "/";
    ask(web_, std::move(hook), 10s).then([this, id](const coppice::result<http::response>& r) {
      --under_way_;
      if (!r || r->status != 202) return post(id);
      accepted_.add(std::to_string(id));
      if (--count_ == 0) end_.stop();
    });
  }

  coppice::ref<http::fetch> web_;
  std::string door_, to_;
  std::uint64_t left_, count_;
  int under_way_ = 0;
  list accepted_;
  coppice::stopper end_;
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program world{"hooks_world", "Sends hooks, or receives them."};
  std::string door = "127.0.0.1:8080", receives = "127.0.0.1:9000", file = "hooks.txt";
  std::uint64_t count = 0;
  world.option("--door", door, "of the service");
  world.option("--receiver", receives, "where the receiver listens");
  world.option("--file", file, "for the ids of hooks that were accepted, or received");
  world.option("--send", count, "so many; without it this is the receiver");
  return world.run(argc, argv, [&, end = world.end()](coppice::children& top) {
    if (count > 0) {
      auto web = top.add<http::client>("web", http::client_options{.per_host = 256});
      top.add<sender>("sender", web, door, receives, count, file, end);
    } else {
      top.add<http::door>({.id = "door", .backoff = {}}, http::door_options{.address = receives},
                          top.add<receiver>("receiver", file));
    }
  });
}
