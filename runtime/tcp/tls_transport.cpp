// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/tls_transport_private.hpp>

#include <array>
#include <span>
#include <utility>

namespace coppice::tcp {

using wire::tls_stream;

tls_transport::tls_transport(std::unique_ptr<transport> plain,
                             std::shared_ptr<const wire::tls_context> context, role as)
    : plain_(std::move(plain)),
      source_(std::move(as.source)),
      is_outgoing_(as.is_outgoing),
      tls_(std::move(context), is_outgoing_, std::move(as.expected_peer),
           tls_stream::usual_records_per_key, tls_stream::opening::silent) {
  plain_->set_costly(true);
  if (is_outgoing_) tls_.handshake();
}

transport::status tls_transport::read(std::string& to) {
  std::string ciphertext;
  const status got = plain_->read(ciphertext);
  // A health check may end with a reset. An invalid PROXY header is still a failure.
  if (got == status::failed && !is_outgoing_ && !is_established_ && plain_->is_established())
    return status::ended;
  // Many peers omit close_notify, so only an end inside a record proves that data is missing.
  if (got == status::ended && is_established_ && tls_.is_inside_record())
    return fail("the TLS stream is truncated: the connection has ended inside a record");
  if (got != status::open) return got;
  const status decrypted = decrypt(ciphertext, to);
  if (is_shut_down_) tls_.take_output();  // sending a response would fail with EPIPE
  if (decrypted != status::failed) tls_.release_buffers();
  return decrypted;
}

transport::status tls_transport::write(std::string_view& bytes) {
  for (;;) {
    if (const status sent = flush(); sent != status::open) return sent;
    if (bytes.empty() || has_unsent()) return status::open;
    if (is_finishing_) return fail("the output has already ended");
    const std::string_view record = bytes.substr(0, tls_stream::record_bytes);
    if (!tls_.write(std::as_bytes(std::span{record}))) return fail(tls_.why());
    bytes.remove_prefix(record.size());
  }
}

void tls_transport::finish() {
  if (is_finishing_) return;
  if (is_established_ && !failure_.empty()) return;  // the peer must not see a regular end
  tls_.finish();
  tls_.release_buffers();
  is_finishing_ = true;
  flush();
}

std::string tls_transport::recheck() {
  return source_ ? tls_.recheck(source_->current(wire::credential_check_interval)) : "";
}

transport::status tls_transport::decrypt(const std::string& ciphertext, std::string& to) {
  tls_.feed(std::as_bytes(std::span{ciphertext}));
  if (!is_established_) {
    const tls_stream::progress made = tls_.handshake();
    if (made == tls_stream::progress::more) return status::open;
    plain_->set_costly(false);
    if (made == tls_stream::progress::failed)
      return fail(tls_.why() +
                  (tls_.may_need_tls_1_2() ? "; for TLS 1.2, set `tls_allow_1_2`" : ""));
    is_established_ = true;
    // A server sends nothing now, and a client with Nagle's algorithm waits for that.
    if (!is_outgoing_) innermost().acknowledge_input();
  }
  std::array<char, tls_stream::record_bytes> record;
  std::ptrdiff_t count = 0;
  while ((count = tls_.read(std::as_writable_bytes(std::span{record}))) > 0)
    to.append(record.data(), static_cast<std::size_t>(count));
  return count == 0 ? status::open : tls_.has_peer_finished() ? status::ended : fail(tls_.why());
}

transport::status tls_transport::fail(std::string why) {
  failure_ = std::move(why);
  return status::failed;
}

transport::status tls_transport::flush() {
  if (is_shut_down_) return status::open;
  const std::span<const std::byte> output = tls_.output();
  std::string_view rest{reinterpret_cast<const char*>(output.data()), output.size()};
  const status sent = plain_->write(rest);
  tls_.sent(output.size() - rest.size());
  if (has_unsent()) return sent;
  tls_.take_output();  // an idle connection keeps no buffer
  if (is_finishing_) plain_->finish();
  is_shut_down_ = is_finishing_;
  return sent;
}

std::unique_ptr<transport> secure_outgoing(std::unique_ptr<transport> plain,
                                           std::shared_ptr<const wire::tls_context> context,
                                           const std::string& host) {
  return std::make_unique<tls_transport>(
      std::move(plain), std::move(context),
      tls_transport::role{.is_outgoing = true, .expected_peer = host});
}

tls_source::tls_source(const wire::tls_options& files, wire::tls_authentication role,
                       wire::tls_versions versions, reporter report)
    : options_{.cluster = {}, .node = {}, .tls = files},
      report_(std::move(report)),
      files_(options_, role, versions) {
  std::vector<std::string> remarks;
  if (const auto usable = files_.open(remarks); !usable)
    throw bad_result{error{errc::invalid, "cannot set up TLS for TCP", {}, usable.error().why()}};
  context_ = files_.current(remarks);
  report_(*context_, remarks);
}

std::unique_ptr<transport> tls_source::secure(std::unique_ptr<transport> plain) {
  return std::make_unique<tls_transport>(std::move(plain), current({}),
                                         tls_transport::role{.source = shared_from_this()});
}

std::shared_ptr<const wire::tls_context> tls_source::current(std::chrono::seconds max_age) {
  const std::lock_guard lock{mutex_};
  const auto now = std::chrono::steady_clock::now();
  if (now - checked_at_ < max_age) return context_;
  checked_at_ = now;
  std::vector<std::string> remarks;
  context_ = files_.current(remarks);
  if (!remarks.empty()) report_(*context_, remarks);
  return context_;
}

}  // namespace coppice::tcp
