// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/credential_watch_private.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/wire/tls_context_private.hpp>

#include <ctime>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coppice::wire {

namespace {

class listener_files final : public detail::status_source {
 public:
  listener_files(std::string listener, const tls_options& files)
      : listener_(std::move(listener)), options_{.cluster = {}, .node = {}, .tls = files} {}

  std::vector<detail::status_finding> findings(detail::tick) override {
    const std::string why = fault();
    if (why.empty()) return {};
    return {{"credentials", listener_, listener_ + " cannot use its TLS files: " + why}};
  }

 private:
  std::string fault() const {
    using enum tls_authentication;
    std::vector<std::string> remarks;
    const auto loaded = tls_context::load(
        options_, remarks, options_.tls.ca.empty() ? server_only : client_certificates);
    if (!loaded) return to_string(loaded.error().why()) + "; repair them before its next start";
    if ((*loaded)->certificate_expiry() < std::time(nullptr))
      return options_.tls.certificate + " holds a certificate that has expired; renew it";
    return {};
  }

  const std::string listener_;
  const socket_options options_;
};

struct watched_files final : detail::attachment {
  std::shared_ptr<listener_files> source;
};

}  // namespace

void watch_credentials(detail::cell& listener, const tls_options& files) {
  if (files.key.empty() || listener.home().has_virtual_time()) return;
  auto& watched = detail::attachment::of<watched_files>(listener);
  watched.source = std::make_shared<listener_files>(listener.path(), files);
  listener.home().failures->board().add(watched.source);
}

}  // namespace coppice::wire
