// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/client_private.hpp>
#include <coppice/runtime/engines/etcd/layout_private.hpp>

#include <string>

#include "engine_tools.hpp"

namespace etcd_tools {

/// The error's text, or "succeeded".
template <class Result>
std::string outcome(const Result& result) {
  return result ? "succeeded" : result.error().why()->what;
}

inline void check_contains(const std::string& text, const std::string& words) {
  CHECK_MESSAGE(text.find(words) != std::string::npos, text << " lacks: " << words);
}

/// Sends a request that must succeed, without any maintenance.
inline etcd_message post(const servers::etcd& server, const char* path, const std::string& body) {
  server_options to = options_of(server);
  to.maintenance = false;
  return etcd_client{to}.post(path, body).value();
}

inline std::uint64_t revision(const servers::etcd& server) {
  return revision_in(post(server, "KV/Range", etcd_range{"any"}.text()));
}

inline void compact(const servers::etcd& server, std::uint64_t up_to) {
  post(server, "KV/Compact",
       etcd_request{}.number(etcd_field::compaction_request::revision, up_to).bytes);
}

/// Writes a record whatever its version, and returns the new version.
inline coppice::result<std::uint64_t> overwrite(database& store, const std::string& key,
                                                const std::string& value) {
  const auto found = store.read({key});
  if (!found) return found.error();
  const change c{key, found->version, value};
  const auto done = store.write({&c, 1});
  if (!done) return done.error();
  return done->front().version;
}

inline const std::vector<std::string> small_quota{"--quota-backend-bytes", "2000000"};

/// Fills a server that has a `small_quota` with the history of another application's key.
inline void fill_with_history(const servers::etcd& server) {
  server_options to = options_of(server);
  to.maintenance = false;
  etcd_client client{to};
  transaction put;
  put.put("other/key", std::string(100'000, 'x'));
  servers::wait_until("a full etcd", [&] {
    const auto done = client.post("KV/Txn", put.text());
    return !done && done.error().code() == coppice::errc::limit;
  });
}

}  // namespace etcd_tools
