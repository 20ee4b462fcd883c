// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/byte_queue_private.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/http/client_session_private.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/tcp/socket_transport_private.hpp>
#include <coppice/runtime/tcp/tls_transport_private.hpp>

#include <poll.h>

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

namespace coppice::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace bhttp = boost::beast::http;
using boost::system::error_code;
using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

struct client_session::transport {
  std::unique_ptr<tcp::transport> link;  ///< null until it is connected
  int descriptor = -1;
  const tcp::tls_transport* tls = nullptr;
};

namespace {

constexpr std::size_t most_header = std::size_t{64} * 1024;
constexpr std::size_t read_at_once = std::size_t{64} * 1024;

/// One request and its response: each step blocks until it is done or out of time.
class exchange {
 public:
  using transport = client_session::transport;

  /// `open`: the connection of an earlier exchange, or null.
  exchange(const call& c, std::unique_ptr<transport> open)
      : call_(c),
        until_(clock::now() + c.deadline),
        transport_(open ? std::move(open) : std::make_unique<transport>()) {
    parser_.eager(true);
    parser_.header_limit(most_header);
    parser_.body_limit(c.body_bytes);
  }

  result<void> send(std::string_view method, std::string_view body, bool keeps_open = false);
  /// Reads on. False: the response is complete.
  result<bool> read();
  result<response> read_all();
  /// After the whole response. Null if the server does not keep the connection.
  std::unique_ptr<transport> release() {
    return parser_.keep_alive() ? std::move(transport_) : nullptr;
  }

  bhttp::response_parser<bhttp::string_body>& parser() noexcept { return parser_; }
  /// The caller takes the body away piece by piece.
  void expect_stream() { parser_.body_limit(boost::none); }
  void allow(milliseconds more) { until_ = clock::now() + more; }

 private:
  error wrong(errc code, const std::string& what) const {
    return error{code, call_.address + ": " + what};
  }
  std::string why_ended() const {
    if (transport_->tls && !transport_->tls->why().empty()) return transport_->tls->why();
    return input_ == tcp::transport::status::failed ? transport_->link->failure() : "End of file";
  }
  // These return false if the time is over.
  bool await(short events) const {
    pollfd watched{transport_->descriptor, events, 0};
    for (;;) {
      const auto left = std::chrono::ceil<milliseconds>(until_ - clock::now()).count();
      if (left <= 0) return false;
      if (::poll(&watched, 1, static_cast<int>(std::min<std::int64_t>(left, 60'000))) > 0)
        return true;
    }
  }
  /// A failure shows in the next read.
  bool write(std::string_view bytes) const {
    tcp::transport& link = *transport_->link;
    while (link.write(bytes) == tcp::transport::status::open &&
           (!bytes.empty() || link.has_unsent()))
      if (!await(POLLOUT)) return false;
    return true;
  }
  bool receive() {
    if (!await(POLLIN)) return false;
    input_ = transport_->link->read(buffer_.back());
    return true;
  }
  result<void> connect();
  result<void> secure();

  const call& call_;
  clock::time_point until_;
  std::unique_ptr<transport> transport_;
  detail::byte_queue buffer_;
  tcp::transport::status input_ = tcp::transport::status::open;
  bhttp::response_parser<bhttp::string_body> parser_;
};

result<void> exchange::connect() {
  const auto at = split_address(call_.address);
  if (!at) return wrong(errc::invalid, "an address is host:port, e.g. 127.0.0.1:8080");
  error_code failed;
  asio::io_context context{1};
  asio::ip::tcp::resolver resolver{context};
  const auto found = resolver.resolve(at->host, at->port, failed);
  if (failed) return wrong(errc::invalid, "the host is unknown: " + failed.message());
  asio::ip::tcp::socket socket{context};
  asio::async_connect(socket, found,
                      [&](error_code e, const asio::ip::tcp::endpoint&) { failed = e; });
  context.run_until(until_);
  if (!context.stopped()) return wrong(errc::timeout, "timed out while connecting");
  if (failed == asio::error::connection_refused)
    return wrong(errc::disconnected, "connection refused");
  if (!failed) socket.non_blocking(true, failed);
  if (failed) return wrong(errc::disconnected, "no connection: " + failed.message());
  transport_->descriptor = socket.release();
  transport_->link = std::make_unique<tcp::socket_transport>(unique_fd{transport_->descriptor},
                                                             call_.address, nullptr, read_at_once);
  return {};
}

result<void> exchange::secure() {
  wire::socket_options files;
  files.cluster = call_.tls->cluster;
  files.tls = {call_.tls->ca, call_.tls->certificate, call_.tls->key, false, call_.tls->crl};
  std::vector<std::string> remarks;  // are the operator's affair
  auto context = wire::tls_context::load(files, remarks);
  if (!context) return wrong(errc::invalid, to_string(context.error().why()));
  auto secured = std::make_unique<tcp::tls_transport>(
      std::move(transport_->link), std::move(*context),
      tcp::tls_transport::role{.is_outgoing = true, .expected_peer = call_.node});
  transport_->tls = secured.get();
  transport_->link = std::move(secured);
  while (write({})) {
    if (transport_->link->is_established()) return {};
    if (input_ != tcp::transport::status::open)
      return wrong(errc::disconnected, "no connection: " + why_ended());
    if (!receive()) break;
  }
  return wrong(errc::timeout, "the TLS handshake timed out");
}

result<void> exchange::send(std::string_view method, std::string_view body, bool keeps_open) {
  if (breaks_line(call_.address + call_.path + call_.token.value_or("")))
    return wrong(errc::invalid, "the address, path or token contains a line break or a zero byte");
  if (!transport_->link) {
    if (auto there = connect(); !there) return there;
    if (call_.tls)
      if (auto safe = secure(); !safe) return safe;
  }

  std::string text{method};
  text += ' ' + call_.path + " HTTP/1.1\r\nHost: " + call_.address + "\r\n";
  if (!keeps_open) text += "Connection: close\r\n";
  text += "User-Agent: coppice/" COPPICE_VERSION "\r\n";
  if (call_.token) text += "Authorization: Bearer " + *call_.token + "\r\n";
  if (method == "POST")
    text +=
        "Content-Type: application/json\r\nContent-Length: " + std::to_string(body.size()) + "\r\n";
  text += "\r\n";
  text += body;
  if (!write(text)) return wrong(errc::timeout, "the request could not be sent in time");
  // A server that refuses need not read everything: its answer is there all the same.
  return {};
}

result<bool> exchange::read() {
  for (;;) {
    if (buffer_.size() > 0 && !parser_.is_done()) {
      error_code failed;
      const std::size_t used =
          parser_.put(asio::buffer(buffer_.view().data(), buffer_.size()), failed);
      buffer_.consume(used);
      if (failed == bhttp::error::body_limit) return wrong(errc::limit, "the answer is too large");
      if (failed && failed != bhttp::error::need_more)
        return wrong(errc::disconnected, "the response is not valid HTTP: " + failed.message());
      if (!failed || used > 0) return !parser_.is_done();
    }
    if (parser_.is_done()) return false;

    if (buffer_.size() > most_header)
      return wrong(errc::disconnected, "the response is not valid HTTP: a line is too long");
    if (input_ == tcp::transport::status::open) {
      // TLS may have to answer a change of keys.
      if (!write({}) || !receive()) return wrong(errc::timeout, "no answer in time");
      continue;
    }
    error_code failed;
    if (input_ == tcp::transport::status::ended && parser_.got_some()) {
      parser_.put_eof(failed);
      if (!failed) return false;
    }
    return wrong(errc::disconnected,
                 "the connection was lost: " + (failed ? failed.message() : why_ended()));
  }
}

response taken(bhttp::response_parser<bhttp::string_body>& parser) {
  auto message = parser.release();
  return {.status = message.result_int(),
          .content_type = std::string{message[bhttp::field::content_type]},
          .body = std::move(message.body())};
}

result<response> exchange::read_all() {
  for (;;) {
    const auto more = read();
    if (!more) return more.error();
    if (!*more) return taken(parser_);
  }
}

}  // namespace

client_session::client_session() = default;
client_session::~client_session() = default;

result<response> client_session::get_and_keep_open(const call& c) {
  exchange e{c, std::move(open_)};
  if (const auto sent = e.send("GET", {}, true); !sent) return sent.error();
  auto answer = e.read_all();
  if (answer) open_ = e.release();
  return answer;
}

result<response> client_session::get(const call& c) {
  exchange e{c, std::move(open_)};
  if (const auto sent = e.send("GET", {}); !sent) return sent.error();
  return e.read_all();
}

result<response> client_session::post(const call& c, std::string_view json) {
  exchange e{c, std::move(open_)};
  if (const auto sent = e.send("POST", json); !sent) return sent.error();
  return e.read_all();
}

result<response> client_session::follow(const call& c,
                                        const std::function<bool(std::string_view)>& on_line,
                                        milliseconds silence) {
  exchange e{c, std::move(open_)};
  e.expect_stream();
  if (const auto sent = e.send("GET", {}); !sent) return sent.error();
  for (;;) {
    const auto more = e.read();
    if (!more) return more.error();
    if (e.parser().is_header_done() && e.parser().get().result_int() == 200) {
      std::string& body = e.parser().get().body();
      std::size_t begin = 0;
      for (auto end = body.find('\n'); end != std::string::npos; end = body.find('\n', begin)) {
        const std::string_view line = std::string_view{body}.substr(begin, end - begin);
        begin = end + 1;
        if (!line.empty() && !on_line(line)) return taken(e.parser());
      }
      body.erase(0, begin);
      e.allow(silence);
    }
    if (e.parser().get().body().size() > c.body_bytes)
      return error{errc::limit, c.address + ": a line of the answer is too large"};
    if (!*more) return taken(e.parser());
  }
}

result<response> get(const call& c) { return client_session{}.get(c); }
result<response> post(const call& c, std::string_view json) {
  return client_session{}.post(c, json);
}

result<response> follow(const call& c, const std::function<bool(std::string_view)>& on_line,
                        milliseconds silence) {
  return client_session{}.follow(c, on_line, silence);
}

std::string encoded(std::string_view text) {
  constexpr std::string_view plain =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~/";
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    if (plain.find(c) != std::string_view::npos) {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += {'%', digits[byte / 16], digits[byte % 16]};
    }
  }
  return out;
}

}  // namespace coppice::http
