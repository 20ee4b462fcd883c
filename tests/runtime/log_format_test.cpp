// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/log/log_format_private.hpp>

#include <doctest/doctest.h>

#include <boost/json.hpp>

#include <string>

namespace {

std::string line(bool json, const std::string& text) {
  spdlog::memory_buf_t out;
  coppice::detail::make_log_formatter(json)->format({"shop", spdlog::level::err, text}, out);
  return {out.data(), out.size()};
}

std::string every_byte() {
  std::string all;
  for (int c = 0; c < 256; ++c) all += static_cast<char>(c);
  return all;
}

}  // namespace

TEST_CASE("a text with line breaks and control characters stays one record") {
  const std::string text = line(false,
                                "first\nsecond\ttab \x1b[31mred\xc2\x9b"
                                "2J");
  CHECK_MESSAGE(text.ends_with(" error   node=shop first\\nsecond\\ttab \\u001b[31mred\\u009b2J\n"),
                text);
  CHECK(line(false, every_byte()).find('\n') == line(false, every_byte()).size() - 1);
}

TEST_CASE("a record as JSON is JSON whatever bytes its text has") {
  for (const std::string& text : {std::string{"say \"hello\" to C:\\shop\n"}, every_byte()}) {
    const std::string record = line(true, text);
    CHECK(record.find('\n') == record.size() - 1);
    boost::system::error_code wrong;
    const auto read = boost::json::parse(record, wrong);
    REQUIRE_MESSAGE(!wrong, record);
    CHECK(read.at("level") == "error");
    CHECK(read.at("node") == "shop");
    CHECK(read.at("text").as_string().size() >= text.size());
  }
  const auto read = boost::json::parse(line(true, "say \"hello\" to C:\\shop\n\x01"));
  CHECK(read.at("text") == "say \"hello\" to C:\\shop\n\x01");
}

TEST_CASE("of a text that is too long the beginning and the end are kept") {
  const std::string text = "it began" + std::string(100'000, 'x') + "the first cause";
  const std::string record = line(false, text);
  CHECK(record.size() < 4'096);
  CHECK(record.find(" it began") != std::string::npos);
  CHECK(record.find(" ... (97023 bytes left out) ... ") != std::string::npos);
  CHECK(record.ends_with("the first cause\n"));
  std::string umlauts = "-";
  for (int i = 0; i < 5'000; ++i) umlauts += "\xc3\xa4";
  CHECK(line(false, umlauts).find("\xef\xbf\xbd") == std::string::npos);
}
