// SPDX-License-Identifier: BSD-3-Clause
// Counts page visits. The counts survive a stop or a kill of the process.
#include <coppice/coppice.hpp>

#include <cstdio>

using namespace std::chrono_literals;

struct total {
  int visits = 0;
};
struct visit {
  static constexpr std::string_view name = "hits.visit";  // needed to send it to other nodes
  std::string page;
  static constexpr auto key = &visit::page;  // each page has an actor of its own
  using reply = total;
};

class page : public coppice::durable<total, visit> {
 public:
  total on(const visit&) {
    ++change().visits;  // committed before the reply is sent
    return state();
  }
};

struct tick {};
class visitor : public coppice::actor<tick> {
 public:
  explicit visitor(coppice::ref<visit> pages) : pages_(std::move(pages)) {}
  void started() { send_every(1s, tick{}); }
  coppice::task<> on(const tick&) {
    auto asked = ask(pages_, visit{"/home"}, 5s);
    auto now = co_await asked;
    if (now) std::printf("/home: %d visits\n", now->visits);
    else std::printf("/home: %s\n", now.error().message().c_str());
    std::fflush(stdout);
  }

 private:
  coppice::ref<visit> pages_;
};

int main(int argc, char** argv) {
  return coppice::run(argc, argv, [](coppice::children& site) {
    auto pages = site.keyed<page>("pages");
    site.add<visitor>("visitor", pages);
  });
}
