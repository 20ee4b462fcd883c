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
  tls_transport(std::unique_ptr<transport> plain, std::shared_ptr<tls_source> source,
                const std::string& host)
      : plain_(std::move(plain)),
        source_(std::move(source)),
        tls_(source_->current({}), !host.empty(), host, tls_stream::usual_records_per_key,
             tls_stream::opening::silent) {
    if (!host.empty()) tls_.handshake();
  }

  status read(std::string& to) override {
    std::string ciphertext;
    if (const status got = plain_->read(ciphertext); got != status::open) return got;
    tls_.feed(std::as_bytes(std::span{ciphertext}));
    if (!is_established_) {
      const tls_stream::progress made = tls_.handshake();
      if (made == tls_stream::progress::failed) return status::failed;
      if (made == tls_stream::progress::more) return status::open;
      is_established_ = true;
    }
    std::array<char, tls_stream::record_bytes> record;
    std::ptrdiff_t count = 0;
    while ((count = tls_.read(std::as_writable_bytes(std::span{record}))) > 0)
      to.append(record.data(), static_cast<std::size_t>(count));
    return count == 0 ? status::open : tls_.has_peer_finished() ? status::ended : status::failed;
  }
  status write(std::string_view& bytes) override {
    for (;;) {
      if (const status sent = flush(); sent != status::open) return sent;
      if (bytes.empty() || has_unsent()) return status::open;
      const std::string_view record = bytes.substr(0, tls_stream::record_bytes);
      if (!tls_.write(std::as_bytes(std::span{record}))) return status::failed;
      bytes.remove_prefix(record.size());
    }
  }
  void finish() override {
    if (is_established_) tls_.finish();
    is_finishing_ = true;
    flush();
  }
  void wait(direction of, std::shared_ptr<waiter> who) override {
    plain_->wait(of, std::move(who));
  }
  void reset_on_close() override { plain_->reset_on_close(); }
  bool is_delivered() override { return !has_unsent() && plain_->is_delivered(); }
  std::string peer_address() const override { return plain_->peer_address(); }
  std::string failure() const override {
    return tls_.why().empty() || tls_.has_peer_finished() ? plain_->failure() : tls_.why();
  }
  bool is_established() const override { return is_established_; }
  bool has_unsent() const override { return !tls_.output().empty(); }
  std::string peer_name() const override { return tls_.peer(); }
  std::string recheck() override {
    return tls_.recheck(source_->current(wire::credential_check_interval));
  }

 private:
  status flush() {
    const std::span<const std::byte> output = tls_.output();
    std::string_view rest{reinterpret_cast<const char*>(output.data()), output.size()};
    const status sent = plain_->write(rest);
    tls_.sent(output.size() - rest.size());
    if (has_unsent()) return sent;
    tls_.take_output();  // an idle connection keeps no buffer
    if (is_finishing_) plain_->finish();
    return sent;
  }

  const std::unique_ptr<transport> plain_;
  const std::shared_ptr<tls_source> source_;
  tls_stream tls_;
  bool is_established_ = false, is_finishing_ = false;
};

}  // namespace

tls_source::tls_source(const wire::tls_options& files, wire::tls_authentication role,
                       reporter report)
    : options_{.cluster = {}, .node = {}, .tls = files},
      report_(std::move(report)),
      files_(options_, role) {
  std::vector<std::string> remarks;
  if (const auto usable = files_.open(remarks); !usable)
    throw bad_result{error{errc::invalid, "cannot set up TLS for TCP", {}, usable.error().why()}};
  context_ = files_.current(remarks);
  report_(*context_, remarks);
}

std::unique_ptr<transport> tls_source::secure(std::unique_ptr<transport> plain,
                                              const std::string& host) {
  return std::make_unique<tls_transport>(std::move(plain), shared_from_this(), host);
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
