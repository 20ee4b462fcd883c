// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/tls_transport_private.hpp>

#include <coppice/runtime/wire/tls_private.hpp>

#include <array>
#include <span>
#include <utility>

namespace coppice::tcp {

namespace {

using wire::tls_stream;

class tls_transport final : public transport {
 public:
  /// An accepted connection has a `source`, and an outgoing one has a `host`.
  tls_transport(std::unique_ptr<transport> plain, std::shared_ptr<const wire::tls_context> context,
                std::shared_ptr<tls_source> source, const std::string& host)
      : plain_(std::move(plain)),
        source_(std::move(source)),
        tls_(std::move(context), !source_, host, tls_stream::usual_records_per_key,
             tls_stream::opening::silent) {
    if (!source_) tls_.handshake();
  }

  status read(std::string& to) override {
    std::string ciphertext;
    const status got = plain_->read(ciphertext);
    // A health check may end with a reset. An invalid PROXY header is still a failure.
    if (got == status::failed && source_ && !is_established_ && plain_->is_established())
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
  status write(std::string_view& bytes) override {
    for (;;) {
      if (const status sent = flush(); sent != status::open) return sent;
      if (bytes.empty() || has_unsent()) return status::open;
      if (is_finishing_) return fail("the output has already ended");
      const std::string_view record = bytes.substr(0, tls_stream::record_bytes);
      if (!tls_.write(std::as_bytes(std::span{record}))) return fail(tls_.why());
      bytes.remove_prefix(record.size());
    }
  }
  void finish() override {
    if (is_finishing_) return;
    if (is_established_ && !failure_.empty()) return;  // the peer must not see a regular end
    tls_.finish();
    tls_.release_buffers();
    is_finishing_ = true;
    flush();
  }
  void wait(direction of, std::shared_ptr<waiter> who) override {
    plain_->wait(of, std::move(who));
  }
  void reset_on_close() override { plain_->reset_on_close(); }
  bool is_delivered() override { return !has_unsent() && plain_->is_delivered(); }
  std::string peer_address() const override { return plain_->peer_address(); }
  std::string failure() const override { return failure_.empty() ? plain_->failure() : failure_; }
  bool is_established() const override { return is_established_; }
  bool has_unsent() const override { return !tls_.output().empty(); }
  std::string peer_name() const override { return tls_.peer(); }
  std::string recheck() override {
    return source_ ? tls_.recheck(source_->current(wire::credential_check_interval)) : "";
  }

 private:
  status decrypt(const std::string& ciphertext, std::string& to) {
    tls_.feed(std::as_bytes(std::span{ciphertext}));
    if (!is_established_) {
      const tls_stream::progress made = tls_.handshake();
      if (made == tls_stream::progress::more) return status::open;
      if (made == tls_stream::progress::failed)
        return fail(tls_.why() +
                    (tls_.may_need_tls_1_2() ? "; for TLS 1.2, set `tls_allow_1_2`" : ""));
      is_established_ = true;
    }
    std::array<char, tls_stream::record_bytes> record;
    std::ptrdiff_t count = 0;
    while ((count = tls_.read(std::as_writable_bytes(std::span{record}))) > 0)
      to.append(record.data(), static_cast<std::size_t>(count));
    return count == 0 ? status::open : tls_.has_peer_finished() ? status::ended : fail(tls_.why());
  }
  status fail(std::string why) {
    failure_ = std::move(why);
    return status::failed;
  }
  status flush() {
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

  const std::unique_ptr<transport> plain_;
  const std::shared_ptr<tls_source> source_;
  tls_stream tls_;
  std::string failure_;  ///< empty: only `plain_` can have failed
  bool is_established_ = false, is_finishing_ = false, is_shut_down_ = false;
};

}  // namespace

std::unique_ptr<transport> secure_outgoing(std::unique_ptr<transport> plain,
                                           std::shared_ptr<const wire::tls_context> context,
                                           const std::string& host) {
  return std::make_unique<tls_transport>(std::move(plain), std::move(context), nullptr, host);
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
  return std::make_unique<tls_transport>(std::move(plain), current({}), shared_from_this(), "");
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
