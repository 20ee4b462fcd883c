// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/engine_private.hpp>

#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// By scheme: the name of the engine's CMake target, folder and function.
constexpr std::pair<std::string_view, std::string_view> engine_targets[] = {
    {"etcd", "etcd"},      {"postgresql", "postgresql"}, {"postgres", "postgresql"},
    {"amqp", "rabbitmq"},  {"amqps", "rabbitmq"},        {"kafka", "kafka"},
    {"kafka+ssl", "kafka"}};

error not_linked(const std::string& name) {
  return {errc::not_found, "needs an engine that this program does not include: link coppice::" +
                               name + " and add coppice::engines::" + name +
                               "() to node_options::engines, or link coppice::runtime"};
}

}  // namespace

result<const engine*> find_engine(std::string_view url, engine_list listed) {
  const std::string_view scheme = scheme_of(url);
  if (scheme.empty()) return error{errc::invalid, "is not a URL"};
  for (const engine_list list : {listed, bundled_engines()})
    for (const engine* each : list)
      if (each && std::count(each->schemes.begin(), each->schemes.end(), scheme) > 0) return each;
  for (const auto& [known, target] : engine_targets)
    if (known == scheme) return not_linked(std::string{target});
  return error{errc::invalid, "has the unknown scheme " + shortened(scheme)};
}

}  // namespace coppice::detail
