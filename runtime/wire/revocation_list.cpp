// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/revocation_list_private.hpp>

#include <coppice/runtime/wire/files_private.hpp>
#include <coppice/runtime/wire/pem_file_private.hpp>

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <ctime>
#include <utility>

namespace coppice::wire {

namespace {

bool add_revoked(X509_CRL* list, X509* certificate, ASN1_TIME* now) {
  X509_REVOKED* const entry = X509_REVOKED_new();
  if (entry && X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate)) == 1 &&
      X509_REVOKED_set_revocationDate(entry, now) == 1 && X509_CRL_add0_revoked(list, entry) == 1)
    return true;
  X509_REVOKED_free(entry);
  return false;
}

}  // namespace

result<revocation_list> revocation_list::read(const std::filesystem::path& file) {
  const auto text = read_whole(file);
  if (!text)
    return error{errc::failed,
                 "the revocation list cannot be read; `coppice cert revoke DIRECTORY` creates one",
                 {},
                 text.error().why()};
  const auto blocks = pem_blocks_in(*text, "X509 CRL", file);
  if (!blocks) return blocks.error();
  const bio_ptr source{BIO_new_mem_buf(blocks->text.data(), static_cast<int>(blocks->text.size()))};
  revocation_list all;
  while (list_ptr one{PEM_read_bio_X509_CRL(source.get(), nullptr, nullptr, nullptr)})
    all.lists_.push_back(std::move(one));
  ERR_clear_error();
  if (all.lists_.empty() || blocks->count != all.lists_.size())
    return error{
        errc::failed,
        file.string() + " is damaged, or is not a revocation list in PEM form; copy it again"};
  return all;
}

bool revocation_list::contains(X509* certificate) const {
  return std::any_of(lists_.begin(), lists_.end(), [certificate](const list_ptr& list) {
    return X509_CRL_get0_by_cert(list.get(), nullptr, certificate) == 1;
  });
}

result<std::string> revocation_list::revoke(const std::vector<certificate_ptr>& certificates,
                                            X509* authority, EVP_PKEY* key) {
  const auto own = std::find_if(lists_.begin(), lists_.end(), [key](const list_ptr& one) {
    return X509_CRL_verify(one.get(), key) == 1;
  });
  ERR_clear_error();
  X509_CRL* const list = (own != lists_.end() ? *own : lists_.emplace_back(X509_CRL_new())).get();
  const std::unique_ptr<ASN1_TIME, freed_by<ASN1_TIME_free>> now{
      ASN1_TIME_set(nullptr, std::time(nullptr))};
  bool good = list && now && X509_CRL_set_version(list, X509_CRL_VERSION_2) == 1 &&
              X509_CRL_set_issuer_name(list, X509_get_subject_name(authority)) == 1 &&
              X509_CRL_set1_lastUpdate(list, now.get()) == 1 &&
              X509_CRL_set1_nextUpdate(list, X509_get0_notAfter(authority)) == 1;
  for (const certificate_ptr& one : certificates)
    good = good && (contains(one.get()) || add_revoked(list, one.get(), now.get()));
  const bio_ptr text{BIO_new(BIO_s_mem())};
  good = good && text && X509_CRL_sort(list) == 1 && X509_CRL_sign(list, key, EVP_sha256()) > 0;
  for (const list_ptr& one : lists_)
    good = good && PEM_write_bio_X509_CRL(text.get(), one.get()) == 1;
  if (!good) return error{errc::failed, "cannot create the revocation list: " + openssl_error()};
  char* data = nullptr;
  const auto length = static_cast<std::size_t>(BIO_get_mem_data(text.get(), &data));
  if (length > largest_file)
    return error{errc::limit, "the revocation list would exceed 1 MiB; replace the authority"};
  return std::string{data, length};
}

result<std::string> revocation_list::merged_der() const {
  const list_ptr all{X509_CRL_dup(lists_.front().get())};
  bool good = all && X509_CRL_set_version(all.get(), X509_CRL_VERSION_2) == 1;
  for (std::size_t i = 1; i < lists_.size(); ++i) {
    const auto* const entries = X509_CRL_get_REVOKED(lists_[i].get());
    for (int n = 0; good && n < sk_X509_REVOKED_num(entries); ++n) {
      X509_REVOKED* const entry = X509_REVOKED_dup(sk_X509_REVOKED_value(entries, n));
      good = entry && X509_CRL_add0_revoked(all.get(), entry) == 1;
      if (!good) X509_REVOKED_free(entry);
    }
  }
  const bio_ptr bytes{BIO_new(BIO_s_mem())};
  // Sorting also makes OpenSSL encode the list again.
  if (!good || !bytes || X509_CRL_sort(all.get()) != 1 ||
      i2d_X509_CRL_bio(bytes.get(), all.get()) != 1)
    return error{errc::failed, "cannot convert the revocation list: " + openssl_error()};
  char* data = nullptr;
  const auto length = static_cast<std::size_t>(BIO_get_mem_data(bytes.get(), &data));
  return std::string{data, length};
}

}  // namespace coppice::wire
