// SPDX-License-Identifier: BSD-3-Clause
// Compares `request_reader` with Beast's ordinary parser, on seeded requests that are split at
// random.
#include <coppice/runtime/http/request_reader_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "seeds.hpp"

namespace {

namespace bhttp = boost::beast::http;
using boost::system::error_code;
using strings = std::vector<std::string>;

constexpr std::size_t header_limit = 600, body_limit = 300;

class request_maker {
 public:
  explicit request_maker(std::uint64_t seed) : random_(seed) {}

  std::string next() {
    std::string text = one_of({"GET", "POST", "HEAD", "OPTIONS", "get", "PURGE", "X-1"}) + ' ' +
                       one_of({"/", "/a/b?c=d", "*", "http://h/p", "/%zz"}) + " HTTP/" +
                       one_of({"1.1", "1.1", "1.1", "1.0"}) + "\r\n";
    for (std::size_t fields = below(8); fields > 0; --fields) text += field();
    text += body();
    for (std::size_t faults = below(4) == 0 ? 1 + below(3) : 0; faults > 0; --faults) damage(text);
    return text + one_of({"", "GET / HTTP/1.1\r\n"});
  }
  /// Includes empty parts, as a read of only a TLS record's beginning gives.
  strings split(std::string text) {
    strings parts;
    for (const std::size_t longest = 2 + below(below(2) == 0 ? 8 : 800); !text.empty();) {
      parts.push_back(text.substr(0, below(longest)));
      text.erase(0, parts.back().size());
    }
    return parts;
  }

 private:
  std::size_t below(std::size_t limit) { return random_() % limit; }
  std::string one_of(const strings& choices) { return choices[below(choices.size())]; }

  std::string field() {
    return one_of({"Host", "host", "Cookie", "COOKIE", "Accept", "Connection", "Proxy-Connection",
                   "Expect", "X-Long-Name-Of-A-Field", "x-a"}) +
           one_of({":", ": ", ":\t "}) +
           one_of({"", "a", "close", "Keep-Alive, Upgrade", "b\r\n c", "d\r\n ", "\xff",
                   std::string(below(400), 'v')}) +
           one_of({"", "", " ", "\t"}) + "\r\n";
  }
  std::string body() {
    const std::string content(below(below(8) == 0 ? 400 : 40), 'b');
    switch (below(3)) {
      case 0: return "\r\n";
      case 1: return "Content-Length: " + std::to_string(content.size()) + "\r\n\r\n" + content;
      default: break;
    }
    std::ostringstream text;
    text << one_of({"", "", "Transfer-Encoding: gzip\r\n"})
         << "Transfer-Encoding: " << one_of({"chunked", "Chunked", "gzip, chunked"}) << "\r\n\r\n";
    for (std::size_t chunks = content.empty() ? 0 : below(4); chunks > 0; --chunks)
      text << std::hex << content.size() << one_of({"", ";e=1"}) << "\r\n" << content << "\r\n";
    text << "0\r\n" << (below(3) == 0 ? field() : "") << "\r\n";
    return text.str();
  }
  void damage(std::string& text) {
    const std::size_t at = below(text.size());
    if (below(2) == 0) text.erase(at, 1);
    else text[at] = one_of({"\r", "\n", " ", ":", "9", std::string(1, '\0')}).front();
  }

  std::mt19937_64 random_;
};

/// What a connection uses of a request.
struct reading {
  std::string method, target, accept, host, last_coding, body;
  std::map<std::string, std::string> headers;
  std::size_t hosts = 0;
  bool is_1_1 = true, keeps_alive = false;

  std::string text() const {
    std::ostringstream all;
    all << method << ' ' << target << ' ' << is_1_1 << keeps_alive << hosts << '|' << accept << '|'
        << host << '|' << last_coding << '|' << body;
    for (const auto& [name, value] : headers) all << '|' << name << '=' << value;
    return all.str();
  }
};

class ordinary_parser {
 public:
  ordinary_parser() {
    parser_.header_limit(header_limit);
    parser_.body_limit(body_limit);
  }
  bool is_done() const { return parser_.is_done(); }
  std::size_t feed(std::string_view bytes, error_code& failed) {
    if (head_ && parser_.chunked() && bytes.size() < 5 && bytes.starts_with('0')) {
      failed = bhttp::error::need_more;  // Beast would fail an assertion
      return 0;
    }
    const std::size_t used = parser_.put(boost::asio::buffer(bytes.data(), bytes.size()), failed);
    if (!head_) {  // Beast limits only each call
      const bool needs_more = failed == bhttp::error::need_more;
      const std::size_t least = head_bytes_ + (needs_more ? bytes.size() + 1 : used);
      if (least > header_limit && (needs_more || !failed)) failed = bhttp::error::header_limit;
      head_bytes_ += used;
    }
    if (!head_ && parser_.is_header_done()) head_ = parser_.get();  // without the trailers
    return used;
  }
  reading result() const {
    const bhttp::request<bhttp::string_body>& head = head_ ? *head_ : parser_.get();
    reading got;
    got.method = head.method() == bhttp::verb::head ? "GET" : std::string{head.method_string()};
    got.target = std::string{head.target()};
    got.accept = std::string{head[bhttp::field::accept]};
    got.host = std::string{head[bhttp::field::host]};
    got.hosts = head.count(bhttp::field::host);
    got.body = parser_.get().body();
    got.is_1_1 = head.version() == 11;
    for (const auto& field : head) {
      std::string name{field.name_string()};
      for (char& c : name) c = static_cast<char>(std::tolower(c));
      std::string& value = got.headers[name];
      if (!value.empty()) value += name == "cookie" ? "; " : ", ";
      value += std::string{field.value()};
      if (name == "transfer-encoding") got.last_coding = std::string{field.value()};
    }
    const auto has_option = [&head](const char* option) {
      const auto [first, last] = head.equal_range(bhttp::field::connection);
      return std::any_of(first, last, [option](const auto& line) {
        return bhttp::token_list{line.value()}.exists(option);
      });
    };
    got.keeps_alive = !has_option("close") && (got.is_1_1 || has_option("keep-alive"));
    return got;
  }

 private:
  bhttp::request_parser<bhttp::string_body> parser_;
  std::optional<bhttp::request<bhttp::string_body>> head_;
  std::size_t head_bytes_ = 0;
};

reading result_of(coppice::http::request_reader& reader) {
  const coppice::http::request_head& head = reader.head();
  const coppice::http::request asked = head.to_request();
  return {.method = asked.method,
          .target = std::string{head.target()},
          .accept = asked.accept,
          .host = std::string{head.first(bhttp::field::host)},
          .last_coding = std::string{head.last(bhttp::field::transfer_encoding)},
          .body = reader.take_body(),
          .headers = asked.headers,
          .hosts = head.count(bhttp::field::host),
          .is_1_1 = head.is_1_1(),
          .keeps_alive = head.keeps_alive()};
}

/// Returns how it has ended, and how many bytes it has left.
template <class Parser>
std::string run_parser(Parser& parser, const strings& parts) {
  std::string buffer;
  for (const std::string& part : parts) {
    buffer += part;
    error_code failed;
    while (!buffer.empty() && !parser.is_done() && !failed)
      buffer.erase(0, parser.feed(buffer, failed));
    if (failed && failed != bhttp::error::need_more) return failed.message();
  }
  return (parser.is_done() ? "done " : "incomplete ") + std::to_string(buffer.size());
}

}  // namespace

TEST_CASE("the reader and Beast's ordinary parser agree on requests that are split at random") {
  const seeds range{20, 2'000};
  std::map<std::string, int> endings;
  coppice::http::request_reader reader{header_limit, body_limit};  // reused, as on a connection
  for (std::uint64_t seed = range.first; seed < range.end; ++seed) {
    request_maker maker{seed};
    for (int i = 0; i < 300; ++i) {
      const std::string text = maker.next();
      const strings parts = maker.split(text);
      INFO("COPPICE_SEED=", seed, ": ", text);
      ordinary_parser ordinary;
      reader.restart();
      const std::string ending = run_parser(ordinary, parts);
      REQUIRE(run_parser(reader, parts) == ending);
      REQUIRE(result_of(reader).text() == ordinary.result().text());
      ++endings[ending];
    }
  }
  if (seeds::replaying()) return;
  for (const char* ending : {"done 0", "done 16", "header limit exceeded", "body limit exceeded"})
    CHECK_MESSAGE(endings[ending] > 10, ending);
}

TEST_CASE("the header limit is exact, however the head is split") {
  for (const std::size_t size : {header_limit, header_limit + 1})
    for (const std::size_t part : {1U, 7U, 50U, 1'000U}) {
      std::string text = "GET / HTTP/1.1\r\n";
      while (text.size() < size - 100) text += "Name: " + std::string(40, 'v') + "\r\n";
      text += "Last: " + std::string(size - text.size() - 10, 'v') + "\r\n\r\n";
      strings parts;
      for (std::size_t at = 0; at < size; at += part) parts.push_back(text.substr(at, part));
      coppice::http::request_reader reader{header_limit, body_limit};
      CHECK(run_parser(reader, parts) ==
            (size == header_limit ? "done 0" : "header limit exceeded"));
    }
}

TEST_CASE("a field above 64 KiB exceeds the header limit, also as a trailer") {
  const std::string field = "X: " + std::string(65'534, 'v') + "\r\n";
  const std::string start = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n";
  for (const char* before : {"", "\r\n0\r\n"}) {
    coppice::http::request_reader reader{200'000, 200'000};
    CHECK(run_parser(reader, {start, before, field + "\r\n"}) == "header limit exceeded");
  }
}
