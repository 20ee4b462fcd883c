// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/wire/certificates.hpp>

#include <string>
#include <vector>

namespace coppice::command {

/// `coppice cert issue`. A name that is a range of the cluster file, if there is one, stands for
/// those of its nodes that have no certificate yet; with `overwrite`, for all of them.
int issue_certificates(const std::string& folder, const std::vector<std::string>& names,
                       const cluster_config& config, const wire::certificate_options& options,
                       const terminal& to);

/// `coppice cert revoke`. Each name is that of a certificate in the folder, or the path of one.
int revoke_certificates(const std::string& folder, const std::vector<std::string>& names,
                        const terminal& to);

/// Makes the authority of a store with `replicas` unless it exists, and the missing certificates of
/// the nodes and members.
int issue_store_certificates(const cluster_config& config, wire::certificate_options options,
                             const terminal& to);

}  // namespace coppice::command
