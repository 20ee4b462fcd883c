// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/store/member_api_private.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

/// Which members run from the `directory` of a store with `replicas`. Numbers count from 1.
namespace coppice::store {

std::string member_data_directory(const store_config& store, std::size_t number);
/// A member's supervisor and its etcd hold a lock on this file.
std::string member_lock_file(const store_config& store, std::size_t number);
bool is_member_running(const store_config& store, std::size_t number);

/// A copy of the directory has the original's `membership`, and so leads to the original's members.
/// It is recognised by a member that answers although its data here is not in use.
///
/// Fails with `invalid` for such a copy if its cluster file gives the members other addresses, and
/// so asks for a store of its own. Otherwise returns a warning, which is empty if the file, the
/// record and the running members agree. May wait for the members as `survey_members` does.
result<std::string> check_store_directory(const store_config& store, const member_api& api,
                                          const server_options& with);

/// The engine's `open_store`, with that check after each connection, because the original may start
/// later than the copy. `warned` is the warning that the caller has already logged.
std::function<result<std::unique_ptr<database>>(server_options&)> checking_directory(
    const store_config& store, const detail::engine& engine, std::string warned);

}  // namespace coppice::store
