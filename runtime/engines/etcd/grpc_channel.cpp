// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/grpc_channel_private.hpp>

#include <boost/endian/conversion.hpp>

#include <poll.h>

#include <algorithm>
#include <new>
#include <utility>
#include <vector>

namespace coppice::store {

namespace {

/// Precedes each message: a flag for compression, and the length.
constexpr std::size_t grpc_prefix_bytes = 5;
constexpr std::size_t grpc_buffer_bytes = std::size_t{64} << 10;
constexpr std::int32_t grpc_window_bytes = 16 << 20;
constexpr std::chrono::milliseconds between_stop_checks{50};
constexpr const char* grpc_advice =
    "; check that this is etcd's client port, that `ca` in [store] is set exactly if etcd uses "
    "TLS, "
    "and that any proxy passes gRPC (HTTP/2)";

/// For a connection on which the server has sent nothing. With TLS 1.3, it refuses a certificate
/// only after the handshake.
error with_advice(const error& failure, CURLcode code) {
  const std::string& text = failure.why()->what;
  const char* advice = grpc_advice;
  if (code == CURLE_SSL_CERTPROBLEM || (text.contains("alert") && text.contains("certificate")))
    advice = "; check that `certificate` and `key` in [store] match, and that etcd trusts them";
  else if (code == CURLE_SSL_CACERT_BADFILE)
    advice = "; `ca` in [store] must name a readable PEM file";
  else if (code != CURLE_OK && code != CURLE_SSL_CONNECT_ERROR) advice = "";
  return error{errc::unreachable, text + advice};
}

CURLcode offer_http2(CURL*, void* context, void*) {
  constexpr std::array<unsigned char, 3> protocols{2, 'h', '2'};
  const bool failed =
      SSL_CTX_set_alpn_protos(static_cast<SSL_CTX*>(context), protocols.data(), protocols.size());
  return failed ? CURLE_OUT_OF_MEMORY : CURLE_OK;
}

nghttp2_nv header_field(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {  // nghttp2 only reads them
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string_view text_at(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

}  // namespace

grpc_channel::grpc_channel(libcurl::easy handle, std::string server, bool has_tls)
    : curl_(std::move(handle)), server_(std::move(server)), has_tls_(has_tls) {}

result<void> grpc_channel::connect(const std::stop_token& stop) {
  if (has_tls_ && !libcurl::uses_our_openssl())
    return error{errc::unreachable, "TLS needs a libcurl that is built with OpenSSL"};
  const curl_xferinfo_callback abort_if_stopped = [](void* token, auto...) -> int {
    return static_cast<const std::stop_token*>(token)->stop_requested();
  };
  CURL* const handle = curl_.get();
  curl_easy_setopt(handle, CURLOPT_URL, ((has_tls_ ? "https://" : "http://") + server_).c_str());
  curl_easy_setopt(handle, CURLOPT_ERRORBUFFER, curl_error_.data());
  curl_easy_setopt(handle, CURLOPT_CONNECT_ONLY, 1L);
  // If libcurl offered HTTP/2 itself, it would also speak it.
  curl_easy_setopt(handle, CURLOPT_SSL_ENABLE_ALPN, 0L);
  curl_easy_setopt(handle, CURLOPT_SSL_CTX_FUNCTION, &offer_http2);
  curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, abort_if_stopped);
  curl_easy_setopt(handle, CURLOPT_XFERINFODATA, &stop);
  curl_easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
  const CURLcode code = curl_easy_perform(handle);
  curl_easy_setopt(handle, CURLOPT_NOPROGRESS, 1L);
  if (code != CURLE_OK) return with_advice(transport_error(code), code);
  curl_easy_getinfo(handle, CURLINFO_ACTIVESOCKET, &socket_);
  start_session();
  return {};
}

void grpc_channel::start_session() {
  static constexpr auto of = [](void* self) -> grpc_channel& {
    return *static_cast<grpc_channel*>(self);
  };
  nghttp2_session_callbacks* callbacks = nullptr;
  if (nghttp2_session_callbacks_new(&callbacks) != 0) throw std::bad_alloc{};
  nghttp2_session_callbacks_set_on_frame_recv_callback(
      callbacks, [](nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        of(self).has_greeted_ = true;
        const exchange& call = of(self).current_;
        const bool ends =
            frame->hd.type == NGHTTP2_HEADERS && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
        if (ends && call.sent < call.unsent.size())  // the server will not read the rest
          nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                    NGHTTP2_CANCEL);
        return 0;
      });
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks, [](auto*, auto*, const std::uint8_t* name, std::size_t name_size,
                    const std::uint8_t* value, std::size_t size, auto, void* self) {
        exchange& call = of(self).current_;
        const std::string_view field = text_at(name, name_size);
        if (field == ":status") call.http_status = text_at(value, size);
        if (field == "grpc-status") call.grpc_status = text_at(value, size);
        if (field == "grpc-message") call.grpc_message = text_at(value, size);
        return 0;
      });
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
      callbacks, [](auto*, auto, auto, const std::uint8_t* data, std::size_t size, void* self) {
        return of(self).on_data(text_at(data, size)) ? 0 : int{NGHTTP2_ERR_CALLBACK_FAILURE};
      });
  nghttp2_session_callbacks_set_on_stream_close_callback(
      callbacks, [](auto*, std::int32_t stream, auto, void* self) {
        if (stream == of(self).current_.stream) of(self).current_.is_closed = true;
        return 0;
      });
  nghttp2_session* made = nullptr;
  const int failed = nghttp2_session_client_new(&made, callbacks, this);
  nghttp2_session_callbacks_del(callbacks);
  if (failed != 0) throw std::bad_alloc{};
  session_.reset(made);
  const std::array<nghttp2_settings_entry, 2> settings{
      {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
       {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, grpc_window_bytes}}};
  nghttp2_submit_settings(made, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(made, NGHTTP2_FLAG_NONE, 0, grpc_window_bytes);
}

result<void> grpc_channel::call(const grpc_call& what, const std::stop_token& stop) {
  current_ = {&what};
  result<void> outcome = submit();
  if (outcome) outcome = run(stop);
  const exchange ended = std::exchange(current_, {});
  if (ended.failure) return *ended.failure;
  if (!outcome && has_greeted_) return outcome;
  if (!outcome) return with_advice(outcome.error(), CURLE_OK);
  if (ended.grpc_status == "0") return {};
  if (!ended.grpc_status.empty())
    return error{errc::failed, ended.grpc_message.empty() ? "gRPC status " + ended.grpc_status
                                                          : ended.grpc_message};
  if (ended.http_status.empty() || ended.http_status == "200")
    return error{errc::unreachable, "the server has ended the request without a result"};
  return error{errc::unreachable, "HTTP status " + ended.http_status + grpc_advice};
}

result<void> grpc_channel::submit() {
  const grpc_call& what = *current_.what;
  std::array<unsigned char, grpc_prefix_bytes> prefix{};
  boost::endian::store_big_u32(&prefix[1], static_cast<std::uint32_t>(what.request.size()));
  current_.unsent.assign(text_at(prefix.data(), prefix.size())).append(what.request);
  std::vector<nghttp2_nv> fields{header_field(":method", "POST"),
                                 header_field(":scheme", has_tls_ ? "https" : "http"),
                                 header_field(":authority", server_),
                                 header_field(":path", what.path),
                                 header_field("content-type", "application/grpc"),
                                 header_field("te", "trailers")};
  if (!what.token.empty()) fields.push_back(header_field("token", what.token));
  const nghttp2_data_provider body{
      {},
      [](auto*, auto, std::uint8_t* to, std::size_t room, std::uint32_t* flags, auto*, void* self) {
        exchange& call = static_cast<grpc_channel*>(self)->current_;
        const std::size_t size = call.unsent.copy(reinterpret_cast<char*>(to), room, call.sent);
        call.sent += size;
        if (call.sent == call.unsent.size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
        return static_cast<ssize_t>(size);
      }};
  current_.stream =
      nghttp2_submit_request(session_.get(), nullptr, fields.data(), fields.size(), &body, nullptr);
  if (current_.stream < 0) return error{errc::unreachable, nghttp2_strerror(current_.stream)};
  return {};
}

result<void> grpc_channel::run(const std::stop_token& stop) {
  using clock = std::chrono::steady_clock;
  const std::chrono::milliseconds timeout = current_.what->timeout;
  const auto deadline = timeout.count() == 0 ? clock::time_point::max() : clock::now() + timeout;
  for (bool may_have_input = false;;) {
    const result<void> sent = send_pending();
    if (current_.is_closed) return {};
    if (!sent) {  // what the server has sent before it closed the connection may say why
      const result<bool> received = receive_available();
      return received ? sent.error() : received.error();
    }
    if (nghttp2_session_want_read(session_.get()) == 0)
      return error{errc::unreachable, "the HTTP/2 connection has ended"};
    if (stop.stop_requested()) return error{errc::unreachable, "the request was interrupted"};
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<clock::duration>(deadline - clock::now(), between_stop_checks));
    if (left.count() <= 0)
      return error{errc::unreachable,
                   "the request timed out after " + std::to_string(timeout.count()) + " ms"};
    pollfd ready{socket_, static_cast<short>(output_.empty() ? POLLIN : POLLIN | POLLOUT), 0};
    if (!may_have_input) ::poll(&ready, 1, static_cast<int>(left.count()));
    const result<bool> received = receive_available();
    if (!received) return received.error();
    may_have_input = has_tls_ && *received;  // in a buffer of libcurl
  }
}

/// `output_` does not change while it is partly written, as TLS requires.
result<void> grpc_channel::send_pending() {
  for (;;) {
    for (const bool was_empty = output_.empty(); was_empty && output_.size() < grpc_buffer_bytes;) {
      const std::uint8_t* data = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_.get(), &data);
      if (size < 0) return error{errc::unreachable, nghttp2_strerror(static_cast<int>(size))};
      if (size == 0) break;
      output_ += text_at(data, static_cast<std::size_t>(size));
    }
    if (output_.empty()) return {};
    std::size_t size = 0;
    const CURLcode code =
        curl_easy_send(curl_.get(), &output_[written_], output_.size() - written_, &size);
    if (code == CURLE_AGAIN) return {};
    if (code != CURLE_OK) return transport_error(code);
    written_ += size;
    if (written_ < output_.size()) continue;
    output_.clear();
    written_ = 0;
  }
}

/// False: there was nothing.
result<bool> grpc_channel::receive_available() {
  std::array<std::uint8_t, grpc_buffer_bytes> buffer;  // NOLINT(*-member-init)
  std::size_t size = 0;
  const CURLcode code = curl_easy_recv(curl_.get(), buffer.data(), buffer.size(), &size);
  if (code == CURLE_AGAIN) return false;
  if (code != CURLE_OK) return transport_error(code);
  if (size == 0) return error{errc::unreachable, "the server has closed the connection"};
  const ssize_t used = nghttp2_session_mem_recv(session_.get(), buffer.data(), size);
  if (used < 0) return error{errc::unreachable, nghttp2_strerror(static_cast<int>(used))};
  return true;
}

bool grpc_channel::on_data(std::string_view bytes) {
  exchange& call = current_;
  if (call.http_status != "200") return true;  // an error page
  call.received += bytes;
  while (call.received.size() >= grpc_prefix_bytes) {
    const std::size_t size =
        boost::endian::load_big_u32(reinterpret_cast<const unsigned char*>(&call.received[1]));
    if (call.received.front() != '\0')
      call.failure =
          error{errc::unreachable, std::string{"the response is not gRPC"} + grpc_advice};
    else if (size > call.what->max_response_bytes)
      call.failure =
          error{errc::overloaded,
                "a response exceeds " + std::to_string(call.what->max_response_bytes) + " bytes"};
    if (call.failure) return false;
    if (call.received.size() < grpc_prefix_bytes + size) break;
    std::string message = call.received.substr(grpc_prefix_bytes, size);
    call.received.erase(0, grpc_prefix_bytes + size);
    if (!call.what->on_message(std::move(message))) return false;
  }
  return true;
}

error grpc_channel::transport_error(CURLcode code) const {
  return error{errc::unreachable,
               curl_error_.front() ? curl_error_.data() : curl_easy_strerror(code)};
}

}  // namespace coppice::store
