// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/config/detail/option_binding.hpp>

#include <string_view>

namespace coppice {

namespace detail {
result<void> read_bound_setting(const cluster_config& config, std::string_view node,
                                std::string_view name, option_binding binding);
}

/// Reads one setting from the `[app]` tables of a cluster file, for a program that parses its own
/// command line. `program::option` reads them by itself. See docs/concepts/settings.md.
///
///     std::uint16_t port = 8080;
///     if (auto read = coppice::read_setting(config, "alpha", "port", port); !read) return 2;
///
/// It assigns the node's value for `key`, or else the cluster's. The types and bounds are those of
/// `program::option`. A missing key is no error. The error is `invalid`, for a bad value or an
/// unknown node. In all these cases `variable` keeps its value.
template <detail::option_variable T>
result<void> read_setting(
    const cluster_config& config, std::string_view node, std::string_view key, T& variable,
    const detail::option_element<T>& least = detail::option_traits<T>::least(),
    const detail::option_element<T>& most = detail::option_traits<T>::most()) {
  return detail::read_bound_setting(config, node, key, detail::bind_option(variable, least, most));
}

}  // namespace coppice
