// SPDX-License-Identifier: BSD-3-Clause
// Compiled twice: for `coppice::runtime` with a definition for each engine that is built, and for
// `coppice::runtime_core` with none.
#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/etcd/engine.hpp>
#include <coppice/runtime/engines/kafka/engine.hpp>
#include <coppice/runtime/engines/postgresql/engine.hpp>
#include <coppice/runtime/engines/rabbitmq/engine.hpp>
#include <coppice/runtime/trace/collector_private.hpp>

#include <iterator>

namespace coppice::detail {

engine_list bundled_engines() noexcept {
  static const engine* const all[] = {
#ifdef COPPICE_WITH_ETCD
      engines::etcd(),
#endif
#ifdef COPPICE_WITH_POSTGRESQL
      engines::postgresql(),
#endif
#ifdef COPPICE_WITH_RABBITMQ
      engines::rabbitmq(),
#endif
#ifdef COPPICE_WITH_KAFKA
      engines::kafka(),
#endif
      nullptr};  // an array cannot be empty
  return engine_list{all}.first(std::size(all) - 1);
}

std::unique_ptr<collector> open_bundled_collector([[maybe_unused]] const std::string& url) {
#ifdef COPPICE_WITH_COLLECTOR
  return open_http_collector(url);
#else
  return nullptr;
#endif
}

}  // namespace coppice::detail
