// SPDX-License-Identifier: BSD-3-Clause
// golden/calls.txt holds the bytes of what supervisors on different nodes ask and answer each
// other. A line is never changed: when a call or an answer grows, at its end, a line is appended.
#include <coppice/actors/codec/codec.hpp>

#include "folders.hpp"
#include "stage.hpp"

#include <doctest/doctest.h>

#include <cstddef>
#include <fstream>
#include <span>
#include <sstream>

using namespace coppice;
using namespace stage;

namespace {

std::string hex(std::span<const std::byte> x) {
  static constexpr char digits[] = "0123456789abcdef";
  std::string text;
  for (const std::byte b : x) {
    text += digits[std::to_integer<unsigned>(b) >> 4];
    text += digits[std::to_integer<unsigned>(b) & 15];
  }
  return text;
}
std::vector<std::byte> unhex(const std::string& text) {
  std::vector<std::byte> all;
  for (std::size_t i = 0; i + 1 < text.size(); i += 2)
    all.push_back(static_cast<std::byte>(std::stoul(text.substr(i, 2), nullptr, 16)));
  return all;
}

/// Every ref is to one and the same child.
class one_child final : public detail::ref_port {
 public:
  explicit one_child(address x) : child_(std::move(x)) {}
  void write(detail::writer& to, detail::cell*) override { to.text("/shop/till"); }
  detail::cell_ptr read(detail::reader& from) override {
    std::string_view path;
    if (from.text(path) && path != "/shop/till") from.fail("nobody is there");
    return detail::cell_ptr{detail_ref::get(child_)};
  }

 private:
  address child_;
};

struct line {
  std::string name;  ///< `coppice.which_child/1`
  std::string shape;
  std::string content;
};
std::vector<line> golden() {
  std::vector<line> all;
  std::ifstream file{source_path("tests/supervision/golden/calls.txt")};
  for (std::string text; std::getline(file, text);) {
    if (text.empty() || text[0] == '#') continue;
    std::istringstream words{text};
    line& l = all.emplace_back();
    words >> l.name >> l.shape >> l.content;
  }
  return all;
}

/// Writes `x` as the last line of that name has it, and reads every line of that name as `x`:
/// fields that came later have their defaults in it.
template <class T>
void check(const std::vector<line>& all, const std::string& name, const T& x, one_child& child) {
  const auto written = [&child](const T& value) {
    std::vector<std::byte> out;
    detail::writer to{out, &child};
    detail::encode(to, value);
    return hex(out);
  };
  const std::string now = written(x);
  INFO("the line would be: " << name << "/N " << detail::shape_of<T>() << " " << now);
  constexpr std::size_t budget = 1 << 20;
  const line* last = nullptr;
  for (const line& each : all) {
    if (each.name.substr(0, each.name.find('/')) != name) continue;
    last = &each;
    CAPTURE(each.name);
    T back{};
    const auto content = unhex(each.content);
    detail::reader from{content, budget, &child};
    CHECK(decode(from, back));
    CHECK(from.at_end());
    CHECK(written(back) == now);
    CHECK_FALSE(detail::shapes_differ(detail::shape_of<T>(), each.shape));
  }
  CHECK(last);
  if (!last) return;
  CHECK(last->shape == detail::shape_of<T>());
  CHECK(last->content == now);
}

}  // namespace

TEST_CASE("calls and their answers travel as they were released") {
  testing::executor run;
  const address till = run.system().spawn<worker>({.id = "till"}, std::make_shared<habit>());
  one_child child{till};
  const auto all = golden();
  const auto call = [&](const auto& x) {
    check(all, std::string{std::remove_cvref_t<decltype(x)>::name}, x, child);
  };
  call(which_children{});
  call(which_child{"till", till});
  call(count_children{});
  call(get_childspec{"till", till});
  call(terminate_child{"till", till});
  call(restart_child{"till", till});
  call(delete_child{"till", till});

  const child_info info{.id = "till",
                        .type = "shop::till",
                        .kind = child_kind::supervisor,
                        .state = child_state::restarting,
                        .incarnation = 3,
                        .restarts = 2,
                        .last_reason = "crashed: boom",
                        .last_ended = 5s,
                        .last_up = 4s,
                        .up = 3s,
                        .waiting = 70,
                        .handled = 70'000,
                        .next_attempt = 1ms,
                        .version = 9,
                        .address = till};
  check(all, "done", done{}, child);
  check(all, "child_address", child_address{"till", 3, true, till}, child);
  check(all, "child_info", info, child);
  check(all, "child_counts", child_counts{5, 4, 3, 2}, child);
  check(all, "child_list",
        child_list{rest_for_one, {info}, true, {{"till", 2, "crashed: boom", 5s, 4s}}}, child);
  check(all, "child_spec",
        child_options{.id = "till",
                      .restart = transient,
                      .shutdown = infinity,
                      .start_deadline = 2s,
                      .capacity = 300,
                      .overflow = overflow::drop_oldest,
                      .keep_mailbox = false,
                      .reject_while_restarting = true,
                      .own_thread = true,
                      .significant = true,
                      .kind = child_kind::supervisor},
        child);
}
