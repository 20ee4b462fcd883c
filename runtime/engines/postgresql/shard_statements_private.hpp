// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/statements_private.hpp>

/// The SQL that only a sharded store needs.
namespace coppice::store::pg {

/// Gives the store of cluster $1 the format $2 and the identity $4, if its identity is $3. An empty
/// $3 means that it must not exist. Returns a row on success. It follows `lock_for_restore`, which
/// waits for the writes under the old identity.
inline constexpr statement relabel_store{R"(
  WITH
  changed AS (
    UPDATE coppice_stores SET format = $2::int8, id = $4::bytea
    WHERE cluster = convert_from($1::bytea, 'UTF8') AND id = $3::bytea RETURNING 1),
  made AS (
    INSERT INTO coppice_stores SELECT convert_from($1::bytea, 'UTF8'), $2::int8, $4::bytea, 0
    WHERE $3::bytea = '' ON CONFLICT DO NOTHING RETURNING 1)
  SELECT FROM changed UNION ALL SELECT FROM made)"};

inline constexpr statement read_one_value{
    "SELECT value FROM coppice_records WHERE key = $1::bytea"};

/// Makes the server end a backup's hold, also if the command is frozen or cut off. $1 limits the
/// wait for the lock, behind which writers already queue, and $2 the time after it; both in ms.
inline constexpr statement limit_hold{R"(
  SELECT set_config('lock_timeout', $1::int8::text, true),
    set_config('idle_in_transaction_session_timeout', $2::int8::text, true))"};

inline constexpr statement outwait_hold{"SELECT set_config('lock_timeout', '10s', true)"};
inline constexpr statement read_server_start{"SELECT pg_postmaster_start_time()"};

}  // namespace coppice::store::pg
