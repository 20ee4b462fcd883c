// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/metric_registry.hpp>

#include <doctest/doctest.h>

#include <string>
#include <thread>
#include <vector>

using namespace coppice::detail;

namespace {

constexpr auto counter = metric_kind::counter;
constexpr auto gauge = metric_kind::gauge;
constexpr auto histogram = metric_kind::histogram;

/// What is said of a metric that breaks a rule.
std::string refusal(metric_kind kind, const std::string& name, const std::string& help = "Help.",
                    metric_label_list labels = {}) {
  metric_registry all;
  const auto found = all.find(kind, name, help, labels);
  CHECK(all.read().empty() == !found);
  return found ? "fine" : found.error().why()->what;
}
/// The name that is proposed in place of a wrong one; the name itself if it is right.
std::string proposed(metric_kind kind, const std::string& name) {
  const std::string text = refusal(kind, name);
  if (text == "fine") return name;
  const auto at = text.rfind("write \"") + 7;
  const std::string other = text.substr(at, text.size() - at - 1);
  CHECK(refusal(kind, other) == "fine");
  return other;
}

}  // namespace

TEST_CASE("the same name and labels, in whatever order, are the same series") {
  metric_registry all;
  metric_series* const one =
      all.find(counter, "hooks_total", "Hooks.", {{"why", "full"}, {"from", "a"}}).value();
  CHECK(all.find(counter, "hooks_total", "Hooks.", {{"from", "a"}, {"why", "full"}}).value() ==
        one);
  CHECK(all.find(counter, "hooks_total", "Hooks.", {{"from", "b"}, {"why", "full"}}).value() !=
        one);
  metric_series* const bare = all.find(counter, "hooks_total", "Hooks.", {}).value();
  CHECK(bare != one);
  // To Prometheus a label without a value is none.
  CHECK(all.find(counter, "hooks_total", "Hooks.", {{"why", ""}}).value() == bare);
  one->add(2);
  CHECK(all.value("hooks_total", {{"why", "full"}, {"from", "a"}}) == 2);
  CHECK(all.value("hooks_total", {}) == 0);
  CHECK_FALSE(all.value("hooks_total", {{"why", "empty"}}));
  CHECK_FALSE(all.value("hook_total", {}));
}

TEST_CASE("a histogram counts what is at most as large as a bucket's end, and sums all up") {
  metric_registry all;
  metric_series* const took = all.find(histogram, "took_seconds", "Time.", {}).value();
  for (const double seconds : {0.0, 1e-4, 1.1e-4, 2.5, 100.0, 101.0}) took->observe(seconds);
  const auto read = all.read();
  REQUIRE(read.size() == 1);
  REQUIRE(read[0].samples.size() == 1);
  const auto& buckets = read[0].samples[0].buckets;
  CHECK(buckets[0] == 2);
  CHECK(buckets[1] == 1);
  CHECK(metric_bounds[13] == 2.5);
  CHECK(buckets[13] == 1);
  CHECK(buckets[18] == 1);
  CHECK(buckets[19] == 1);
  CHECK(all.value("took_seconds_count", {}) == 6);
  CHECK(all.value("took_seconds_sum", {}).value() == doctest::Approx(203.50021));
  CHECK_FALSE(all.value("took_seconds", {}));
  static_cast<void>(all.find(counter, "hooks_total", "Hooks.", {}));
  CHECK_FALSE(all.value("hooks_total_count", {}));
}

TEST_CASE("a wrong name is refused with the rule, and with one that is right") {
  CHECK(refusal(counter, "hooks-refused") ==
        "no counter can be called \"hooks-refused\": a name has up to 200 letters, digits and _, "
        "begins with a letter but neither with coppice_ nor process_, and ends in _total; write "
        "\"hooks_refused_total\"");
  CHECK(refusal(gauge, "hooks_total") ==
        "no gauge can be called \"hooks_total\": a name has up to 200 letters, digits and _, "
        "begins with a letter but neither with coppice_ nor process_, and ends in none of _total, "
        "_count, _sum, _bucket; write \"hooks\"");
  CHECK(proposed(counter, "hooks_count_total") == "hooks_count_total");
  CHECK(proposed(counter, "hooks_count") == "hooks_total");
  CHECK(proposed(counter, "") == "my_events_total");
  CHECK(proposed(counter, "_total") == "total_total");
  CHECK(proposed(counter, std::string(300, 'x')) == std::string(194, 'x') + "_total");
  CHECK(proposed(counter, std::string(194, 'x') + "_total").size() == 200);
  CHECK(proposed(gauge, "9 lives") == "lives");
  CHECK(proposed(gauge, "coppice_process_9_lives") == "lives");
  CHECK(proposed(gauge, "t\xc3\xbcren") == "t__ren");
  CHECK(proposed(gauge, "_sum") == "sum");
  CHECK(proposed(histogram, "took_sum_count") == "took");
}

TEST_CASE("wrong labels and a missing help are refused with what to write") {
  CHECK(refusal(counter, "x_total", "").ends_with("describe what it measures"));
  CHECK(refusal(counter, "x_total", std::string(1'000, 'x')) == "fine");
  CHECK(refusal(counter, "x_total", std::string(1'001, 'x')) != "fine");
  CHECK(refusal(counter, "x_total", "X.", {{"a-b", "1"}}) ==
        "no label of the metric x_total can be called \"a-b\": a label has up to 200 letters, "
        "digits and _, begins with a letter, and is neither le nor quantile; write \"a_b\"");
  CHECK(refusal(histogram, "x", "X.", {{"le", "1"}}).ends_with("write \"kind\""));
  CHECK(refusal(counter, "x_total", "X.", {{"a", "1"}, {"b", "1"}, {"a", "2"}}) ==
        "the metric x_total has the label a twice: write it once");
  const std::string text(1'001, 'x');
  CHECK(refusal(counter, "x_total", "X.", {{"a", text}}).find("longer than 1000 bytes") !=
        std::string::npos);
  CHECK(refusal(counter, "x_total", "X.",
                {{"a", "1"},
                 {"b", "1"},
                 {"c", "1"},
                 {"d", "1"},
                 {"e", "1"},
                 {"f", "1"},
                 {"g", "1"},
                 {"h", "1"}}) == "fine");
  CHECK(refusal(counter, "x_total", "X.",
                {{"a", "1"},
                 {"b", "1"},
                 {"c", "1"},
                 {"d", "1"},
                 {"e", "1"},
                 {"f", "1"},
                 {"g", "1"},
                 {"h", "1"},
                 {"i", "1"}})
            .starts_with("the metric x_total has 9 labels: the maximum is 8"));
}

TEST_CASE("one name has one type and one help") {
  metric_registry all;
  CHECK(all.find(gauge, "hooks", "Hooks.", {}));
  CHECK(all.find(histogram, "hooks", "Hooks.", {}).error().why()->what ==
        "there is a gauge hooks with the help \"Hooks.\" already: write the same type and the same "
        "help, or another name");
  CHECK_FALSE(all.find(gauge, "hooks", "Others.", {{"why", "full"}}));
  CHECK(all.read().size() == 1);
}

TEST_CASE("what is more than 1000 series is counted, and those that are there go on") {
  metric_registry all;
  for (std::size_t i = 0; i < metric_registry::most_series; ++i)
    REQUIRE(all.find(gauge, i % 2 ? "odd" : "even", "N.", {{"n", std::to_string(i)}}).value());
  CHECK(all.left_out() == 0);
  CHECK(all.find(gauge, "odd", "N.", {{"n", "a"}}).value() == nullptr);
  CHECK(all.find(gauge, "third", "N.", {}).value() == nullptr);
  CHECK(all.left_out() == 2);
  CHECK(all.find(gauge, "odd", "N.", {{"n", "1"}}).value());
  CHECK(all.left_out() == 2);
  CHECK(all.read().size() == 2);
}

TEST_CASE("threads find the same series, add to it and read it at the same time" *
          doctest::test_suite("real_time")) {
  constexpr int each = 10'000;
  metric_registry all;
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t)
    threads.emplace_back([&all, t] {
      for (int i = 0; i < each; ++i) {
        all.find(counter, "hooks_total", "Hooks.", {{"n", std::to_string(i % 7)}}).value()->add(1);
        if (i % 1'000 == t) static_cast<void>(all.read());
      }
    });
  for (std::thread& t : threads) t.join();
  double sum = 0;
  const auto read = all.read();
  for (const auto& s : read.at(0).samples) sum += s.value;
  CHECK(sum == 4 * each);
}

TEST_CASE("the runtime's own series need no room") {
  metric_registry all;
  for (std::size_t i = 0; i < metric_registry::most_series; ++i)
    static_cast<void>(all.find(gauge, "n", "N.", {{"n", std::to_string(i)}}));
  metric_series& one = all.own(counter, "coppice_x_total", "X.", {{"class", "a"}});
  CHECK(&all.own(counter, "coppice_x_total", "X.", {{"class", "a"}}) == &one);
  CHECK(&all.own(counter, "coppice_x_total", "X.", {{"class", "b"}}) != &one);
  one.add(1);
  CHECK(all.value("coppice_x_total", {{"class", "a"}}) == 1);
  CHECK(all.left_out() == 0);
}
