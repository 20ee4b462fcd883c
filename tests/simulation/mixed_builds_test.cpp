// SPDX-License-Identifier: BSD-3-Clause
// Two nodes whose builds disagree about the fields of a queued message. The partitions run on
// "old", and the producer and the consumer on "new".

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct plain_bill {
  static constexpr std::string_view name = "mixed.bill";
  int cents = 0;
  using reply = done;
};
struct tip_appended {
  static constexpr std::string_view name = "mixed.bill";
  int cents = 0, tip = 0;
  using reply = done;
};
struct tip_inserted {
  static constexpr std::string_view name = "mixed.bill";
  int tip = 0, cents = 0;
  using reply = done;
};

template <class Bill>
class waiter : public actor<Bill> {
 public:
  explicit waiter(int* tips) : tips_(tips) {}
  done on(const Bill& bill) {
    if constexpr (requires { bill.tip; }) *tips_ += bill.tip;
    return {};
  }

 private:
  int* tips_;
};

template <class Bill>
class mixed_cluster {
 public:
  mixed_cluster() : run_(options()) {
    run_.start();
    run_.advance(3s);
    REQUIRE(run_.all_up());
  }

  /// Enqueues the bill twice, by a send and by an ask.
  result<done> enqueue_twice(const Bill& bill) {
    std::optional<testing::executor::question<Bill>> asked;
    run_.run_on(1, [&](testing::simulated_node& n) {
      n.run().send(queue_, bill);
      asked = n.run().begin_ask(queue_, bill, 5s);
    });
    run_.advance(1s);
    REQUIRE(asked.value().answered());
    return asked.value().take();
  }
  int tips = 0;

 private:
  template <class Message>
  ref<Message> add_queue(children& top) {
    return top.queue({.id = "bills", .role = "old"},
                     top.replicas<waiter<Message>>({.id = "waiters", .role = "new"}, &tips));
  }
  testing::simulation_options options() {
    testing::simulation_options o{.seed = 1, .nodes = {"old", "new"}};
    o.on_start = [this](testing::simulated_node& n) {
      store_.connect(n);
      detail::context_of(detail::core_of(n.system())).roles = std::vector{n.name()};
      auto& tree = trees_.at(n.index()).emplace(n.system(), "inn",
                                                [this, old = n.index() == 0](children& top) {
                                                  if (old) add_queue<plain_bill>(top);
                                                  else queue_ = add_queue<Bill>(top);
                                                });
      n.run().run_until_idle();
      n.plant(tree.root());
    };
    o.on_end = [this](testing::simulated_node& n) {
      queue_ = {};
      trees_.at(n.index()).reset();
    };
    return o;
  }

  testing::memory_store store_{{.max_latency = 2ms}};
  ref<Bill> queue_;
  std::array<std::optional<supervised_tree>, 2> trees_;
  testing::simulation run_;
};

}  // namespace

TEST_CASE("an appended field passes through a partition whose build does not know it") {
  mixed_cluster<tip_appended> nodes;
  CHECK(nodes.enqueue_twice({500, 7}));
  CHECK(nodes.tips == 14);
}

TEST_CASE("a message with a moved field is refused at once, with the field's name") {
  mixed_cluster<tip_inserted> nodes;
  const error told = nodes.enqueue_twice({7, 500}).error();
  CHECK(told.not_executed());
  CHECK(told.message().find("`cents` has moved") != std::string::npos);
  CHECK(nodes.tips == 0);
}
