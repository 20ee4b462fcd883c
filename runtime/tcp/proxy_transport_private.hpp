// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/transport_private.hpp>

#include <memory>

namespace coppice::tcp {

/// Requires a PROXY protocol header at the start of `from_proxy`. The result is established once
/// it has read the header, and then has the client's address. TLS goes on top of it.
std::unique_ptr<transport> expect_proxy_header(std::unique_ptr<transport> from_proxy);

}  // namespace coppice::tcp
