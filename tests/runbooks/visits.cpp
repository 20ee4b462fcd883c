// SPDX-License-Identifier: BSD-3-Clause
// A node whose visitors ask as soon as they have been answered, and print each number with the time
// that it took: for `machines.sh`, which cuts machines off meanwhile.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/node/node.hpp>

#include <chrono>
#include <cstdio>
#include <string>

using namespace std::chrono_literals;

namespace {

struct total {
  int visits = 0;
};
struct visit {
  static constexpr std::string_view name = "machines.visit";
  int page = 0;
  static constexpr auto key = &visit::page;
  using reply = total;
};
class page : public coppice::durable<total, visit> {
 public:
  total on(const visit&) {
    ++change().visits;
    return state();
  }
};

struct next {};
class visitor : public coppice::actor<next> {
 public:
  visitor(coppice::ref<visit> pages, int page) : pages_(std::move(pages)), page_(page) {}
  void started() { send_every(10ms, next{}); }
  void on(const next&) {
    if (waits_) return;
    waits_ = true;
    ask(pages_, visit{page_}, 60s)
        .then([this, since = std::chrono::steady_clock::now()](const coppice::result<total>& t) {
          const auto took = (std::chrono::steady_clock::now() - since) / 1ms;
          if (t)
            std::printf("/home: page %d took %d ms for %d visits\n", page_, static_cast<int>(took),
                        t->visits);
          else std::printf("failed: %s\n", t.error().message().c_str());
          std::fflush(stdout);
          waits_ = false;
        });
  }

 private:
  coppice::ref<visit> pages_;
  const int page_;
  bool waits_ = false;
};

}  // namespace

int main(int argc, char** argv) {
  return coppice::run(argc, argv, [](coppice::children& site) {
    const auto pages = site.keyed<page>("pages");
    for (int i = 0; i < 6; ++i) site.add<visitor>("visitor-" + std::to_string(i), pages, i);
  });
}
