// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/wire/files_private.hpp>
#include <coppice/runtime/wire/handshake.hpp>
#include <coppice/runtime/wire/pem_file_private.hpp>
#include <coppice/runtime/wire/tls_context_private.hpp>
#include <coppice/runtime/wire/tls_expiry_private.hpp>
#include <coppice/runtime/wire/tls_system_trust_private.hpp>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <optional>
#include <utility>

namespace coppice::wire {

namespace {

constexpr int renew_within_days = 30;
constexpr long largest_chain_bytes = 32L * 1024;

using names_ptr = std::unique_ptr<GENERAL_NAMES, freed_by<GENERAL_NAMES_free>>;

error unusable(const std::string& what) { return error{errc::failed, what}; }

/// All certificates of a PEM text. A text that breaks off within one is not read in part.
result<std::vector<certificate_ptr>> certificates_in(const std::string& path) {
  const auto text = read_whole(path);
  if (!text) return text.error();
  const auto blocks = pem_blocks_in(*text, "CERTIFICATE", path);
  if (!blocks) return blocks.error();
  const bio_ptr source{BIO_new_mem_buf(blocks->text.data(), static_cast<int>(blocks->text.size()))};
  std::vector<certificate_ptr> found;
  ERR_clear_error();
  while (certificate_ptr one{PEM_read_bio_X509(source.get(), nullptr, nullptr, nullptr)})
    found.push_back(std::move(one));
  if (found.size() != blocks->count)
    return unusable(path + " is damaged in its certificate " + std::to_string(found.size() + 1) +
                    ": " + openssl_error());
  ERR_clear_error();
  if (found.empty()) return unusable(path + " holds no certificate in PEM form");
  return found;
}

std::time_t earliest_expiry(const std::vector<certificate_ptr>& all) {
  std::time_t earliest = expiry_of(all.front().get());
  for (const certificate_ptr& one : all) earliest = std::min(earliest, expiry_of(one.get()));
  return earliest;
}

/// Allows only forward-secret AEAD ciphers, whatever the system's openssl.cnf has set.
bool allow_tls_1_2(SSL_CTX* context) {
  SSL_CTX_clear_options(context, SSL_OP_NO_TLSv1_2);
  // A renegotiation could change the peer's certificate, and a ticket would skip its check.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
  return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
         SSL_CTX_set_cipher_list(context,
                                 "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:"
                                 "ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-RSA-AES256-GCM-SHA384:"
                                 "ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305") == 1;
}

/// Returns the earliest expiry in the file. A client may also trust a server's own certificate.
result<std::time_t> trust(SSL_CTX* context, const std::string& path, bool is_client) {
  const auto authorities = certificates_in(path);
  if (!authorities) return authorities.error();
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  // An authority below another one is trusted for itself: the one above may have more below it.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  for (const certificate_ptr& one : *authorities) {
    if (!is_client && X509_check_ca(one.get()) == 0)
      return unusable(path + " holds a certificate that is not an authority's");
    if (X509_STORE_add_cert(store, one.get()) != 1)
      return unusable(path + " cannot be used: " + openssl_error());
  }
  return earliest_expiry(*authorities);
}

result<void> use_key(SSL_CTX* context, const tls_options& files,
                     std::vector<std::string>& remarks) {
  auto text = read_whole(files.key);
  if (!text) return text.error();
  const key_ptr key = private_key(*text);
  OPENSSL_cleanse(text->data(), text->size());
  if (!key)
    return unusable(files.key +
                    " holds no private key in PEM form that can be read without a passphrase");
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1 || SSL_CTX_check_private_key(context) != 1) {
    ERR_clear_error();
    return unusable(files.key + " is not the key of " + files.certificate +
                    " (it may be that only one of them has been replaced so far)");
  }
  if (is_exposed(files.key))
    remarks.push_back("The private key " + files.key +
                      " can be read or changed by others than its owner: chmod 600 it");
  return {};
}

void remark_on_dates(const X509* certificate, const std::string& path,
                     std::vector<std::string>& remarks) {
  const ASN1_TIME* const end = X509_get0_notAfter(certificate);
  if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0)
    remarks.push_back("The certificate " + path + " is valid from " +
                      to_text(X509_get0_notBefore(certificate)) +
                      " on: peers refuse it until then");
  int days = 0, seconds = 0;
  if (ASN1_TIME_diff(&days, &seconds, nullptr, end) != 1) return;
  if (days < 0 || seconds < 0)
    remarks.push_back("The certificate " + path + " expired on " + to_text(end) +
                      ": peers refuse it");
  else if (days < renew_within_days)
    remarks.push_back("The certificate " + path + " expires on " + to_text(end) +
                      ": issue a new one");
}

/// Returns the expiry of the trusted authority that issued the context's certificate. Having none
/// is not an error: the peers may trust other authorities while those are replaced.
std::optional<std::time_t> check_issuer(SSL_CTX* context, const std::string& path,
                                        std::vector<std::string>& remarks) {
  X509* const certificate = SSL_CTX_get0_certificate(context);
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  const store_context_ptr check{X509_STORE_CTX_new()};
  if (!check ||
      X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), certificate, chain) != 1)
    return std::nullopt;
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  std::optional<std::time_t> expiry;
  if (X509_verify_cert(check.get()) == 1) {
    const STACK_OF(X509)* const verified = X509_STORE_CTX_get0_chain(check.get());
    expiry = expiry_of(sk_X509_value(verified, sk_X509_num(verified) - 1));
  } else {
    remarks.push_back("The certificate " + path +
                      " was not issued by an authority that this node trusts: " +
                      X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
  }
  ERR_clear_error();
  return expiry;
}

/// Returns the earliest expiry in the file.
result<std::time_t> use_certificate(SSL_CTX* context, const socket_options& options,
                                    tls_authentication authentication,
                                    std::vector<std::string>& remarks) {
  const std::string& path = options.tls.certificate;
  const auto chain = certificates_in(path);
  if (!chain) return chain.error();
  X509* const own = chain->front().get();
  if (authentication == tls_authentication::mutual) {
    const auto node = node_named_by(own, options.cluster);
    if (!node) return error{errc::failed, path + " cannot be used", {}, node.error().why()};
    if (!options.node.empty() && !same_name(*node, options.node))
      return unusable(path + " is the certificate of '" + *node + "', and this node is '" +
                      options.node + "'");
  }
  if (SSL_CTX_use_certificate(context, own) != 1)
    return unusable(path + " cannot be used: " + openssl_error());
  for (std::size_t i = 1; i < chain->size(); ++i)
    if (SSL_CTX_add1_chain_cert(context, (*chain)[i].get()) != 1)
      return unusable(path + " cannot be used: " + openssl_error());
  remark_on_dates(own, path, remarks);
  return earliest_expiry(*chain);
}

/// An unchanged certificate must not keep a new revocation list from being used.
bool has_invalid_successor(const tls_context& before, const tls_context& after) {
  const X509* const own = SSL_CTX_get0_certificate(after.get());
  if (!own || (X509_cmp(own, SSL_CTX_get0_certificate(before.get())) == 0 &&
               after.certificate_expiry() == before.certificate_expiry()))
    return false;
  return X509_cmp_current_time(X509_get0_notBefore(own)) >= 0 ||
         after.certificate_expiry() <= std::time(nullptr);
}

void look_at(const std::string& path, std::string& look) {
  struct stat s {};
  if (::stat(path.c_str(), &s) != 0) {
    look += "error " + std::to_string(errno) + '\n';
    return;
  }
  for (const auto part :
       {static_cast<long long>(s.st_dev), static_cast<long long>(s.st_ino),
        static_cast<long long>(s.st_size), static_cast<long long>(s.st_mode),
        static_cast<long long>(s.st_mtim.tv_sec), static_cast<long long>(s.st_mtim.tv_nsec),
        static_cast<long long>(s.st_ctim.tv_sec), static_cast<long long>(s.st_ctim.tv_nsec)})
    look.append(std::to_string(part)).push_back(' ');
  look += '\n';
}

std::string look_of(const tls_options& files) {
  return stamp_of({files.ca, files.certificate, files.key, files.crl});
}

}  // namespace

std::string stamp_of(const std::vector<std::string>& paths) {
  std::string stamp;
  for (const std::string& path : paths)
    if (!path.empty()) look_at(path, stamp);
  return stamp;
}

bool for_both_sides(const X509* certificate) noexcept {
  // OpenSSL computes this on first use and does not call it const.
  const auto usage = X509_get_extended_key_usage(const_cast<X509*>(certificate));
  return (usage & XKU_SSL_SERVER) != 0 && (usage & XKU_SSL_CLIENT) != 0;
}

std::time_t expiry_of(const X509* certificate) noexcept {
  std::tm utc{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &utc) == 1 ? ::timegm(&utc) : 0;
}

std::string name_in(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  const ASN1_STRING* found =
      at < 0 ? nullptr : X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
  const names_ptr names{static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr))};
  for (int i = 0; !found && names && i < sk_GENERAL_NAME_num(names.get()); ++i)
    if (const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i); name->type == GEN_DNS)
      found = name->d.dNSName;
  unsigned char* text = nullptr;
  const int length = found ? ASN1_STRING_to_UTF8(&text, found) : 0;
  std::string name(text, text + std::max(length, 0));
  OPENSSL_free(text);
  return name;
}

result<std::string> node_named_by(const X509* certificate, std::string_view cluster) {
  if (!for_both_sides(certificate))
    return unusable(
        "its certificate may not be used on both sides of a connection: its extended key usage "
        "has to allow server and client authentication");
  const names_ptr names{static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr))};
  std::string found, other;
  for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS) continue;
    const std::string_view text{
        reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
        static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName))};
    const auto dot = text.find('.');
    const std::string_view node = text.substr(0, dot);
    if (dot == text.npos || !same_name(text.substr(dot + 1), cluster) || !valid_name(node))
      other = text;
    else if (found.empty() || same_name(found, node)) found = node;
    else
      return unusable("its certificate names more than one node: '" + found + "' and '" +
                      std::string{node} + "'");
  }
  if (!found.empty()) return found;
  if (other.empty()) return unusable("its certificate names no node: there is no DNS name in it");
  return unusable("its certificate is for '" + readable(other) +
                  "', which is not a node of the cluster '" + std::string{cluster} + "'");
}

result<std::shared_ptr<const tls_context>> tls_context::load(const socket_options& options,
                                                             std::vector<std::string>& remarks,
                                                             tls_authentication authentication,
                                                             tls_versions versions,
                                                             const tls_context* authorities) {
  ERR_clear_error();
  auto made = std::make_shared<tls_context>();
  made->cluster_ = options.cluster;
  made->authentication_ = authentication;
  made->context_.reset(SSL_CTX_new(TLS_method()));
  SSL_CTX* const context = made->context_.get();
  // AES-128 first: it is as good here and a third faster. No resumption: it would skip looking at
  // the certificate.
  if (!context || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1 ||
      SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) != 1 ||
      SSL_CTX_set_ciphersuites(context,
                               "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:"
                               "TLS_CHACHA20_POLY1305_SHA256") != 1 ||
      SSL_CTX_set_num_tickets(context, 0) != 1 ||
      (versions == tls_versions::from_1_2 && !allow_tls_1_2(context)))
    return unusable("TLS cannot be set up: " + openssl_error());
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  // Other people's servers get OpenSSL's limit of 100 KiB, because some have very many names.
  const bool is_client = authentication == tls_authentication::as_client;
  if (!is_client) SSL_CTX_set_max_cert_list(context, largest_chain_bytes);

  const bool is_mutual = authentication == tls_authentication::mutual;
  if (!is_mutual) SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);  // most clients are idle
  result<std::time_t> first_ca_expiry{0};
  if (authorities) {
    SSL_CTX_set1_cert_store(context, SSL_CTX_get_cert_store(authorities->get()));
  } else if (is_mutual || !options.tls.ca.empty()) {
    first_ca_expiry = trust(context, options.tls.ca, is_client);
  } else if (is_client) {
    if (auto done = trust_system(context, remarks); !done) return done.error();
  }
  if (!first_ca_expiry) return first_ca_expiry.error();
  if (is_client && options.tls.certificate.empty())
    return std::shared_ptr<const tls_context>{std::move(made)};
  const auto own_expiry = use_certificate(context, options, authentication, remarks);
  if (!own_expiry) return own_expiry.error();
  made->certificate_expiry_ = *own_expiry;
  if (is_mutual)
    made->ca_expiry_ =
        check_issuer(context, options.tls.certificate, remarks).value_or(*first_ca_expiry);
  if (auto done = use_key(context, options.tls, remarks); !done) return done.error();
  if (!options.tls.crl.empty()) {
    auto revoked = revocation_list::read(options.tls.crl);
    if (!revoked) return revoked.error();
    made->revoked_ = std::move(*revoked);
  }
  if (made->is_own_revoked())
    remarks.push_back("The certificate " + options.tls.certificate +
                      " has been revoked: issue a new one");
  return std::shared_ptr<const tls_context>{std::move(made)};
}

result<void> tls_files::open(std::vector<std::string>& reports) {
  const std::string look = look_of(options_.tls);
  auto loaded = tls_context::load(options_, reports, authentication_, versions_);
  if (!loaded) return loaded.error();
  context_ = std::move(*loaded);
  in_use_ = look;
  update_metrics();
  return {};
}

void tls_files::update_metrics() const {
  if (options_.actors && context_)
    publish_expiry(detail::core_of(*options_.actors).metrics, *context_);
}

std::shared_ptr<const tls_context> tls_files::current(std::vector<std::string>& reports) {
  // Looked at before they are read: what changes meanwhile looks different the next time.
  std::string look = look_of(options_.tls);
  if (look == in_use_) return context_;
  std::vector<std::string> remarks;
  auto loaded = tls_context::load(options_, remarks, authentication_, versions_);
  if (look_of(options_.tls) != look) return context_;  // the next call reads and reports them
  if (loaded && authentication_ != tls_authentication::mutual &&
      has_invalid_successor(*context_, **loaded))
    loaded = unusable(options_.tls.certificate +
                      " holds a certificate that has expired or is not yet valid");
  if (loaded) {
    context_ = std::move(*loaded);
    in_use_ = std::move(look);
    reports.push_back("The TLS files have changed and are in use from now on");
    reports.insert(reports.end(), remarks.begin(), remarks.end());
  } else if (look != reported_) {
    // Tried again with each connection, because the reason may have been a lack of descriptors.
    reported_ = std::move(look);
    reports.push_back(
        "The TLS files have changed and cannot be used; the previous ones stay in use: " +
        to_string(loaded.error().why()));
  }
  update_metrics();
  return context_;
}

}  // namespace coppice::wire
