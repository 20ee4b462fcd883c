// SPDX-License-Identifier: BSD-3-Clause
#include "stage.hpp"

#include <coppice/runtime/process/open_turns_private.hpp>
#include <coppice/runtime/process/output_lines_private.hpp>
#include <coppice/runtime/process/work_origins_private.hpp>

#include <random>

using namespace coppice::detail;

TEST_CASE("output is split into bounded lines, and the awaited text may arrive in parts") {
  output_lines lines{"listening"};
  CHECK(lines.add("a\r\n\nb\nlisten") == std::vector<std::string>{"a", "b"});
  CHECK_FALSE(lines.has_awaited());
  CHECK(lines.add("ing").empty());
  CHECK(lines.has_awaited());
  CHECK(lines.add(std::string(5 * output_lines::max_line_bytes, 'x')).size() == 5);
  lines.add("\n1\n2\n3\n4\n");
  CHECK(lines.tail() == "1 | 2 | 3 | 4");
}

TEST_CASE("a turn's time begins with its handler, and a damaged time does not hide a hang") {
  open_turns turns;
  turns.open(5, 100);
  CHECK(turns.longest({4, 50, 150}, 200) == 0);
  CHECK(turns.longest({4, 50, 150}, 1'200) == 50);
  CHECK(turns.longest({5, 210, 290}, 300) == 90);
  CHECK(turns.longest({5, INT64_MAX, INT64_MIN}, 400) == 190);
  turns.skip(100);
  CHECK(turns.longest({5, 210, 290}, 500) == 190);
  turns.close(5);
  CHECK(turns.longest({}, 500) == 0);
}

TEST_CASE("an eviction forgets only the evicted one of a replica's own messages") {
  work_origins work;
  const int evicted = 0, second = 0, third = 0;
  for (const int* message : {&evicted, &second, &third}) work.on_sent_to_self(message);
  work.on_forwarded(&second, 1);
  work.on_forwarded(&third, 1);
  CHECK(work.served() == 0);
  work.on_forwarded(&evicted, 0);  // another message has its address
  CHECK(work.served() == 1);
}

TEST_CASE("frames arrive whole however they are cut, and damaged ones end the stream") {
  struct no_refs final : ref_port {
    void write(writer&, cell*) override {}
    cell_ptr read(reader&) override { return {}; }
  } refs;
  const frame_bytes whole =
      *make_frame(frames::log_entry{{}, "text", "", {{"a", 1.5}, {"b", true}}});
  std::minstd_rand random{1};
  int refused = 0;
  for (int round = 0; round < 2'000; ++round) {
    int frames_read = 0;
    frame_reader input{refs, [&](const frames::head&, reader&) { return ++frames_read > 0; }};
    const std::size_t cut = random() % whole.size();
    input.add(std::span{whole}.first(cut));
    input.add(std::span{whole}.subspan(cut));
    REQUIRE(frames_read == 1);
    frame_bytes damaged = whole;
    damaged[cut] = static_cast<std::byte>(random());
    if (input.add(damaged)) continue;
    ++refused;
    REQUIRE_FALSE(input.add(whole));
  }
  CHECK(refused > 0);
}
