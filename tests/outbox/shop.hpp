// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

/// A node whose program is replaced by other builds, in virtual time.
namespace shop {

using namespace std::chrono_literals;
using verb = coppice::detail::queue_call::verb;

struct site {
  site() {
    store.connect(run);
    office_ = run.system().spawn<coppice::queue_office>({.id = "office"});
  }

  /// Stops the running build, if there is one, and starts the next.
  void deploy(std::function<void(coppice::children&)> build) {
    stop();
    tree.emplace(run.system(), "shop", std::move(build));
    run.advance(1s);
    REQUIRE_MESSAGE(tree->up(), (tree->ended() ? tree->ended()->text() : "it is still starting"));
  }
  void stop() {
    if (!tree) return;
    tree->request_stop();
    run.advance(30s);
    REQUIRE(tree->ended());
    tree.reset();
  }
  coppice::detail::queue_report queue(const std::string& id, verb what = verb::look,
                                      std::uint64_t number = 0) {
    return run.ask(office_, coppice::queue_question{id, what, number, 60s}, 61s).value();
  }
  /// Whether the queue has dead letters, and the last cause of each contains `part`.
  bool letters_say(const std::string& id, std::string_view part) {
    const auto letters = queue(id, verb::letters).letters;
    for (const auto& letter : letters)
      if (letter.causes.back().why.find(part) == std::string::npos) return false;
    return !letters.empty();
  }
  /// Whether some message of the queue awaits a retry with a cause that contains `part`.
  bool waits_because(const std::string& id, std::string_view part) {
    for (const auto& [key, row] : store.records().all())
      if (key.starts_with("q/" + id + '/') && key.contains("/t/") && row.value.contains(part))
        return true;
    return false;
  }

  coppice::testing::executor run;
  coppice::testing::memory_store store{{.max_latency = 2ms}};
  std::optional<coppice::supervised_tree> tree;

 private:
  coppice::ref<coppice::queue_question> office_;
};

}  // namespace shop
