// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/assert.hpp>
#include <coppice/runtime/wire/handshake.hpp>
#include <coppice/runtime/wire/tls_private.hpp>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

namespace coppice::wire {

namespace {

/// What a connection that takes part in the protocol never has waiting; one that asks for answers
/// and does not read them is ended here.
constexpr std::size_t most_output = std::size_t{256} * 1024;

/// The byte by which the acceptor tells that the handshake is over and it has accepted.
constexpr std::byte accepted{1};

constexpr std::byte alert_record{21}, handshake_record{22};

/// A fatal alert, "unexpected message", for someone who does not speak TLS: so that its side of the
/// connection can tell what is wrong.
constexpr std::array speak_tls{std::byte{21}, std::byte{3}, std::byte{3}, std::byte{0},
                               std::byte{2},  std::byte{2}, std::byte{10}};

std::string authority_refusal(const X509* certificate) {
  char issuer[200] = "";
  if (certificate) X509_NAME_oneline(X509_get_issuer_name(certificate), issuer, sizeof issuer);
  return "its certificate was not issued by an authority of this cluster but by '" +
         readable(issuer) + "'";
}

std::string chain_refusal(int code, const X509* certificate, int depth) {
  const std::string whose = depth == 0 ? "its certificate" : "the authority of its certificate";
  switch (code) {
    case X509_V_ERR_CERT_REVOKED: return whose + " has been revoked";
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return whose + " expired on " + to_text(X509_get0_notAfter(certificate));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return whose + " is not yet valid; it is valid from " +
             to_text(X509_get0_notBefore(certificate)) + ": compare the clocks";
    case X509_V_ERR_INVALID_PURPOSE:
      return "its certificate may not be used on both sides of a connection: its extended key "
             "usage has to allow server and client authentication";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_INVALID_CA:
    case X509_V_ERR_PATH_LENGTH_EXCEEDED: return authority_refusal(certificate);
    default: return whose + " cannot be trusted: " + X509_verify_cert_error_string(code);
  }
}

/// What a peer's alert says of us. TLS has few words: which of the meanings it is stands in the log
/// of the peer.
std::string alert_text(int alert) {
  switch (alert) {
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_DECRYPT_ERROR:
      return "it refused our certificate: not issued by an authority that it trusts";
    case SSL_AD_CERTIFICATE_REVOKED: return "it refused our certificate: that has been revoked";
    case SSL_AD_CERTIFICATE_EXPIRED: return "it refused our certificate: expired by its clock";
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
      return "it refused our certificate: that may not be used on both sides of a connection";
    case SSL_AD_CERTIFICATE_UNKNOWN:
      return "it refused our certificate: that is not for the node or the cluster it expects";
    case SSL_AD_BAD_CERTIFICATE:
      return "it refused our certificate: not yet valid by its clock, or bad in itself";
    case SSL_AD_CERTIFICATE_REQUIRED: return "it demands a certificate and was shown none";
    default:
      return std::string{"it ended TLS with the alert '"} + SSL_alert_desc_string_long(alert) + "'";
  }
}

bool is_version_mismatch(int reason) {
  return reason == SSL_R_UNSUPPORTED_PROTOCOL || reason == SSL_R_WRONG_VERSION_NUMBER ||
         reason == SSL_R_VERSION_TOO_LOW || reason == SSL_R_TLSV1_ALERT_PROTOCOL_VERSION;
}

/// Null if the reason means the same as between nodes.
const char* text_outside_cluster(int reason) {
  switch (reason) {
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
      return "it refused our certificate with the alert 'certificate unknown'";
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
      return "it refused our certificate with the alert 'unsupported certificate'";
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
      return "it ended TLS with the alert 'handshake failure': it may need a client certificate or "
             "another cipher";
    case SSL_R_NO_SHARED_CIPHER:
      return "no shared cipher: it must offer ECDHE with AES-GCM or ChaCha20-Poly1305, for the key "
             "type of our certificate";
    default: return nullptr;
  }
}

std::string error_text(unsigned long code, bool is_between_nodes, bool allows_1_2) {
  const int reason = ERR_GET_REASON(code);
  if (ERR_GET_LIB(code) == ERR_LIB_SSL) {
    if (is_version_mismatch(reason))
      return allows_1_2 ? "it does not speak TLS 1.2 or 1.3" : "it does not speak TLS 1.3";
    if (const char* const text = text_outside_cluster(reason); text && !is_between_nodes)
      return text;
    if (reason >= SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256)
      return alert_text(reason - SSL_AD_REASON_OFFSET);
    if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) return "it showed no certificate";
  }
  const char* const words = ERR_reason_error_string(code);
  return std::string{"it sent invalid TLS data: "} + (words ? words : "no reason given");
}

/// To be called before what may ask for more bytes: `SSL_get_error` takes any older error of this
/// thread, which may be somebody else's, for one of the stream. To look first takes a quarter of
/// the time, and this is done for each record.
void forget_older_errors() noexcept {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

}  // namespace

/// What OpenSSL calls.
struct tls_callbacks {
  static int write(BIO* bio, const char* data, int length) noexcept {
    auto& to = *static_cast<tls_stream*>(BIO_get_data(bio));
    if (to.output().size() > most_output) return -1;
    const auto bytes = std::as_bytes(std::span{data, static_cast<std::size_t>(length)});
    to.output_.insert(to.output_.end(), bytes.begin(), bytes.end());
    return length;
  }

  static int read(BIO* bio, char* into, int length) noexcept {
    auto& from = *static_cast<tls_stream*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (from.input_.empty()) {
      BIO_set_retry_read(bio);
      return -1;
    }
    const std::size_t n = std::min(from.input_.size(), static_cast<std::size_t>(length));
    std::memcpy(into, from.input_.data(), n);
    from.input_ = from.input_.subspan(n);
    return static_cast<int>(n);
  }

  static long control(BIO*, int what, long, void*) noexcept { return what == BIO_CTRL_FLUSH; }

  static const BIO_METHOD* method() {
    static const BIO_METHOD* const made = [] {
      BIO_METHOD* const m =
          BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "coppice link");
      detail::require(m, "OpenSSL has no memory for a table of functions");
      BIO_meth_set_write(m, write);
      BIO_meth_set_read(m, read);
      BIO_meth_set_ctrl(m, control);
      return m;
    }();
    return made;
  }

  /// For each certificate of the chain, the peer's own last, and for each thing wrong with them.
  static int verify(int good, X509_STORE_CTX* chain) noexcept {
    auto* const ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto& stream = *static_cast<tls_stream*>(SSL_get_app_data(ssl));
    X509* const certificate = X509_STORE_CTX_get_current_cert(chain);
    const int depth = X509_STORE_CTX_get_error_depth(chain);
    if (good != 0 && stream.context_->is_revoked(certificate)) {
      X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REVOKED);
      good = 0;
    }
    if (good == 0) {
      const int code = X509_STORE_CTX_get_error(chain);
      stream.refusal_ = stream.is_between_nodes() ? chain_refusal(code, certificate, depth)
                                                  : std::string{"its certificate is refused: "} +
                                                        X509_verify_cert_error_string(code);
      return 0;
    }
    if (depth > 0) return 1;
    stream.refusal_ = stream.judge(certificate);
    if (stream.refusal_.empty()) return 1;
    // OpenSSL chooses the alert by this: "unsupported certificate", or of a code that it does not
    // expect here "certificate unknown", which nothing else that we refuse becomes.
    X509_STORE_CTX_set_error(chain, for_both_sides(certificate) ? X509_V_ERR_UNNESTED_RESOURCE
                                                                : X509_V_ERR_INVALID_PURPOSE);
    return 0;
  }
};

tls_stream::tls_stream(std::shared_ptr<const tls_context> context, bool outgoing,
                       std::string expected, std::uint64_t records_per_key, opening how)
    : context_(std::move(context)),
      outgoing_(outgoing),
      expected_(std::move(expected)),
      records_per_key_(records_per_key),
      how_(how),
      ssl_(SSL_new(context_->get())) {
  BIO* const bio = BIO_new(tls_callbacks::method());
  detail::require(ssl_ && bio, "OpenSSL has no memory for a connection");
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_app_data(ssl_.get(), this);
  if (context_->authentication() != tls_authentication::server_only)
    SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                   tls_callbacks::verify);
  if (context_->authentication() == tls_authentication::as_client) expect_host();
  if (outgoing_) SSL_set_connect_state(ssl_.get());
  else SSL_set_accept_state(ssl_.get());
}

void tls_stream::expect_host() {
  // Certificates contain neither the zone of an IPv6 address nor the final dot of a name.
  std::string host = expected_;
  if (host.size() > 1 && host.back() == '.') host.pop_back();  // an empty name disables the check
  const std::string address = host.substr(0, host.find('%', host.find(':')));
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_.get()), address.c_str()) == 1) return;
  detail::require(SSL_set1_host(ssl_.get(), host.c_str()) == 1,
                  "OpenSSL has no memory for a host name");
  SSL_ctrl(ssl_.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data());
}

std::string tls_stream::judge(const X509* certificate) {
  if (!is_between_nodes()) {
    peer_ = name_in(certificate);
    return {};
  }
  auto node = node_named_by(certificate, context_->cluster());
  if (!node) return node.error().why()->what;
  peer_ = std::move(*node);
  if (expected_.empty()) return {};
  if (same_name(peer_, expected_)) {
    peer_ = expected_;  // as the configuration spells it
    return {};
  }
  return "its certificate is that of '" + peer_ + "', and '" + expected_ + "' was expected";
}

std::string tls_stream::recheck(const std::shared_ptr<const tls_context>& current) {
  X509* const certificate = SSL_get0_peer_certificate(ssl_.get());
  if (current == checked_with_ || !certificate) return {};
  const store_context_ptr check{X509_STORE_CTX_new()};
  if (!check || X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(current->get()),
                                    certificate, SSL_get_peer_cert_chain(ssl_.get())) != 1)
    return {};
  checked_with_ = current;
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  const bool is_trusted = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  if (!is_trusted) return "the authority of its certificate is no longer trusted";
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
  for (int depth = 0; depth < sk_X509_num(chain); ++depth)
    if (current->is_revoked(sk_X509_value(chain, depth)))
      return chain_refusal(X509_V_ERR_CERT_REVOKED, certificate, depth);
  return {};
}

tls_stream::progress tls_stream::failed(std::string why) {
  why_ = std::move(why);
  input_ = {};
  return progress::failed;
}

std::string tls_stream::failure(int result) {
  const int kind = SSL_get_error(ssl_.get(), result);
  const unsigned long code = ERR_peek_error();
  ERR_clear_error();
  if (!refusal_.empty()) return refusal_;
  has_peer_finished_ = kind == SSL_ERROR_ZERO_RETURN;
  if (has_peer_finished_) return "it closed the connection";
  if (output().size() > most_output) return "it does not read TLS responses";
  if (code == 0) return "its TLS broke off";
  const bool allows_1_2 = SSL_get_min_proto_version(ssl_.get()) == TLS1_2_VERSION;
  // A server that predates TLS 1.3 ignores the offered versions, and finds no cipher that it knows.
  const int reason = ERR_GET_REASON(code);
  may_need_tls_1_2_ =
      !allows_1_2 && !SSL_get_pending_cipher(ssl_.get()) &&
      (is_version_mismatch(reason) || reason == SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE);
  return error_text(code, is_between_nodes(), allows_1_2);
}

bool tls_stream::looks_like_tls() {
  if (heard_ || input_.empty()) return true;
  heard_ = true;
  const std::byte first = input_.front();
  if (first == handshake_record || (outgoing_ && first == alert_record)) return true;
  if (!outgoing_) output_.assign(speak_tls.begin(), speak_tls.end());
  return false;
}

tls_stream::progress tls_stream::handshake() {
  if (!looks_like_tls()) return failed("it does not speak TLS, and this side does");
  ERR_clear_error();
  if (const int done = SSL_do_handshake(ssl_.get()); done != 1) {
    if (SSL_get_error(ssl_.get(), done) == SSL_ERROR_WANT_READ) return progress::more;
    return failed(failure(done));
  }
  return settle();
}

tls_stream::progress tls_stream::settle() {
  if (how_ == opening::silent) return progress::done;
  if (!outgoing_) return write({&accepted, 1}) ? progress::done : progress::failed;
  std::byte first{};
  const std::ptrdiff_t got = read({&first, 1});
  if (got == 0) return progress::more;
  if (got < 0) return progress::failed;
  if (first != accepted) return failed("it speaks TLS but not the Coppice protocol");
  return progress::done;
}

std::ptrdiff_t tls_stream::read(std::span<std::byte> into) {
  forget_older_errors();
  const int got = SSL_read(ssl_.get(), into.data(), static_cast<int>(into.size()));
  if (got > 0) return got;
  if (SSL_get_error(ssl_.get(), got) == SSL_ERROR_WANT_READ) return 0;
  failed(failure(got));
  return -1;
}

bool tls_stream::is_inside_record() const noexcept {
  // After exactly a record's header, no bytes are pending, but the state is "read body".
  return !used_up() || std::strcmp(SSL_rstate_string(ssl_.get()), "RB") == 0;
}

void tls_stream::release_buffers() noexcept {
  // Older releases of OpenSSL 3 would free the buffer of an unfinished record, and use it later.
  if (SSL_is_init_finished(ssl_.get()) == 1 && !is_inside_record()) SSL_free_buffers(ssl_.get());
}

/// False if the key may encrypt no more and cannot be changed.
bool tls_stream::count_key_use(std::size_t bytes) {
  if (SSL_version(ssl_.get()) == TLS1_2_VERSION) {
    constexpr std::size_t overhead = 32;  // a record's last, partial block and that for its tag
    encrypted_bytes_ += bytes + overhead;
    return encrypted_bytes_ / record_bytes < records_per_key_;
  }
  if (++records_ % records_per_key_ == 0) SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
  return true;
}

bool tls_stream::write(std::span<const std::byte> plain) {
  detail::require(plain.size() <= record_bytes, "more than one TLS record was to be written");
  forget_older_errors();
  if (!count_key_use(plain.size())) {
    failed("TLS 1.2 cannot safely encrypt more data on one connection; reconnect, or use TLS 1.3");
    return false;
  }
  const int wrote = SSL_write(ssl_.get(), plain.data(), static_cast<int>(plain.size()));
  if (wrote == static_cast<int>(plain.size())) return true;
  failed(failure(wrote));
  return false;
}

void tls_stream::finish() {
  if (finished_ || (!why_.empty() && !has_peer_finished_) || SSL_is_init_finished(ssl_.get()) != 1)
    return;
  finished_ = true;
  ERR_clear_error();
  SSL_shutdown(ssl_.get());
  ERR_clear_error();
}

void tls_stream::sent(std::size_t bytes) noexcept {
  output_sent_ += bytes;
  if (output_sent_ < output_.size()) return;
  output_.clear();
  output_sent_ = 0;
}

}  // namespace coppice::wire
