// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/tls_client_cache_private.hpp>

#include <coppice/runtime/wire/tls_context_private.hpp>
#include <coppice/runtime/wire/tls_system_trust_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::wire {

result<std::shared_ptr<const tls_context>> tls_client_cache::get(
    const tls_options& files, tls_versions versions, std::chrono::milliseconds now,
    std::vector<std::string>& remarks) {
  std::shared_ptr<const tls_context> authorities;
  if (!files.certificate.empty()) {
    auto shared = get({files.ca, {}, {}}, versions, now, remarks);
    if (!shared) return shared;
    authorities = std::move(*shared);
  }
  const std::vector<std::string> paths{files.ca, files.certificate, files.key};
  // Taken before the files are read, so that the next call notices a change in between.
  const std::string stamp =
      stamp_of(files.ca.empty() && !authorities ? system_trust_files() : paths);

  // Held while the files are read, so that simultaneous connections read them once.
  const std::lock_guard lock{mutex_};
  const auto found = std::find_if(entries_.begin(), entries_.end(), [&](const entry& cached) {
    return cached.paths == paths && cached.versions == versions;
  });
  if (found != entries_.end()) {
    entries_.splice(entries_.begin(), entries_, found);
    const bool is_due = authorities && now - found->loaded_at >= certificate_interval;
    if (found->stamp == stamp && found->authorities == authorities && !is_due)
      return found->context;
    entries_.pop_front();
  }
  auto loaded = tls_context::load({.cluster = {}, .node = {}, .tls = files}, remarks,
                                  tls_authentication::as_client, versions, authorities.get());
  if (!loaded) return loaded;
  entries_.push_front({paths, versions, stamp, now, authorities, *loaded});
  if (entries_.size() > capacity) entries_.pop_back();
  return loaded;
}

}  // namespace coppice::wire
