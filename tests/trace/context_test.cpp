// SPDX-License-Identifier: BSD-3-Clause
#include "folders.hpp"
#include "spans.hpp"

#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <fstream>
#include <random>

using namespace coppice::detail;
using namespace std::chrono_literals;

TEST_CASE("a traceparent header is read and written") {
  const trace_context expected{{0x0123456789abcdef, 0xaa}, 0xbb, true};
  CHECK((parse_traceparent(traced::sampled_header) == expected));
  CHECK(to_traceparent(expected) == traced::sampled_header);
  CHECK_FALSE(parse_traceparent(traced::unsampled_header).value_or(expected).sampled);
  // A later version may append fields and use other flags.
  CHECK((parse_traceparent("cc-0123456789abcdef00000000000000aa-00000000000000bb-09-more") ==
         expected));
}

TEST_CASE("an invalid traceparent header is ignored") {
  for (const std::string header :
       {"", "00", "00-0123456789abcdef00000000000000aa-00000000000000bb-1",
        "00-0123456789ABCDEF00000000000000aa-00000000000000bb-01",
        "00-00000000000000000000000000000000-00000000000000bb-01",
        "00-0123456789abcdef00000000000000aa-0000000000000000-01",
        "ff-0123456789abcdef00000000000000aa-00000000000000bb-01",
        "00-0123456789abcdef00000000000000aa-00000000000000bb-01-more",
        "cc-0123456789abcdef00000000000000aa-00000000000000bb-01more",
        "00-0123456789abcdef00000000000000aa--0000000000000bb-01",
        "00_0123456789abcdef00000000000000aa_00000000000000bb_01"})
    CHECK_MESSAGE(!parse_traceparent(header), header);
}

TEST_CASE("a damaged header is either refused or written back unchanged") {
  std::mt19937 random{32};
  for (int i = 0; i < 20'000; ++i) {
    std::string header = traced::sampled_header;
    header[3 + random() % 49] = static_cast<char>(random());
    if (const auto context = parse_traceparent(header)) REQUIRE(to_traceparent(*context) == header);
  }
}

TEST_CASE("the binary form of a context is fixed, and may grow") {
  const trace_context context{{0x0123456789abcdef, 0xaa}, 0xbb, true, 7};
  const std::string bytes{
      "\x01\x23\x45\x67\x89\xab\xcd\xef\0\0\0\0\0\0\0\xaa\0\0\0\0\0\0\0\xbb\x01\x07", 26};
  CHECK(pack_context(context) == bytes);
  CHECK((unpack_context(bytes + "later") == context));
  CHECK_FALSE(unpack_context(bytes.substr(0, 25)));
  CHECK_FALSE(unpack_context(std::string(26, '\0')));
}

TEST_CASE("the stored form of a deferral tag is fixed, and release 0.3 accepts it") {
  std::ifstream file{source_path("tests/store/golden/deferral-tag.txt")};
  std::string golden, digits;
  REQUIRE(static_cast<bool>(file >> golden >> golden));
  const trace_context context{.deferral = {0xab, 0xcd, 0xef, true}};
  const std::string bytes = pack_context(context);
  for (const char c : bytes) append_hex(digits, static_cast<unsigned char>(c), 2);
  CHECK(digits == golden);
  CHECK((unpack_context(bytes + "later") == context));
  CHECK(unpack_context(bytes.substr(0, 26)));
  const deferral_tag own{.sender = 1, .is_own_request = true};
  CHECK(deferral_text(own).ends_with("02"));
  CHECK(parse_deferral(deferral_text(own)) == own);
  CHECK_FALSE(parse_deferral(std::string(46, 'x')));
}

TEST_CASE("callers can force only 100 traces per second, and the rest keep their trace id") {
  coppice::testing::executor run;
  tracer& traces = traced::tracer_of(run.system());
  for (int second = 0; second < 3; ++second) {
    int sampled = 0;
    for (int i = 0; i < 1'000; ++i) {
      const owned_span x =
          traces.enter(parse_traceparent(traced::sampled_header), span_kind::server);
      REQUIRE(hex_of(x->origin.trace) == traced::header_trace_id);
      REQUIRE((x->origin.parent == 0xbb) == x->origin.sampled);
      sampled += x->origin.sampled ? 1 : 0;
    }
    CHECK(sampled == 100);
    run.advance(1s);
  }
}

TEST_CASE("the configured fraction of requests is sampled, unless their callers have declined") {
  coppice::testing::executor run;
  traced::record(run.system(), 0.1);
  tracer& traces = traced::tracer_of(run.system());
  int without_header = 0, declined = 0;
  for (int i = 0; i < 10'000; ++i) {
    without_header += traces.enter(std::nullopt, span_kind::server) ? 1 : 0;
    declined +=
        traces.enter(parse_traceparent(traced::unsampled_header), span_kind::server)->origin.sampled
            ? 1
            : 0;
  }
  CHECK(without_header == doctest::Approx(1'000).epsilon(0.1));
  CHECK(declined == 0);
}

TEST_CASE("the random flag and the tracestate reach a peer, and only the flag is stored") {
  using namespace coppice::detail;
  const std::string header = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-03";
  trace_context sent = parse_traceparent(header).value_or(trace_context{});
  sent.state = parse_tracestate("a=1,b=" + std::string(600, 'x'));
  for (const deferral_tag& tag : {deferral_tag{}, deferral_tag{1, 2, 3}}) {
    sent.deferral = tag;
    const auto got =
        unpack_context(pack_context_for_peer(sent) + "later").value_or(trace_context{});
    CHECK(to_traceparent(got) == header);
    CHECK(got.deferral == tag);
    CHECK((got.state && *got.state == "a=1"));
    CHECK(pack_context(sent).size() == 26 + deferral_text(tag).size());
  }
  CHECK(!parse_tracestate("a=1\r\nHost: other"));
}
