// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/statements_private.hpp>

/// The SQL by which nodes show that they use a store, and by which a command finds them. $1 is
/// `cluster_scope::lock`. All releases must agree on the keys of these advisory locks:
///
/// - Writers share the pair of the table's OID and $1; see `lock_for_write`.
/// - Readers share the same two numbers as one `int8`, which is another lock.
/// - Direct connections share the pair of the inverted OID and $1, until they end.
namespace coppice::store::pg {

inline constexpr statement announce_session{
    "SELECT pg_advisory_lock_shared(~ 'coppice_stores'::regclass::int4, $1::int4)"};

/// Like `find_store` for cluster $2, and takes the readers' lock.
inline constexpr statement find_store_as_reader{R"(
  SELECT format, id,
    pg_advisory_xact_lock_shared(('coppice_stores'::regclass::int8 << 32) | $1::int4::oid::int8)
  FROM coppice_stores WHERE cluster = convert_from($2::bytea, 'UTF8'))",
                                                "find_store_as_reader"};

inline constexpr statement lock_out_readers{R"(
  SELECT pg_advisory_xact_lock(('coppice_stores'::regclass::int8 << 32) | $1::int4::oid::int8))"};

/// Without this, a transaction keeps its first view of `pg_stat_activity`.
inline constexpr statement refresh_activity{"SELECT pg_stat_clear_snapshot()"};

/// The other backends of this database that have or await one of the locks. Returns a description;
/// whether a request waits; whether a transaction has a lock. The address of another role's client
/// is null.
inline constexpr statement list_users{R"sql(
  WITH locks AS MATERIALIZED (
    SELECT pid, bool_or(NOT granted AND mode = 'ShareLock') AS waits,
      bool_or(granted AND classid = 'coppice_stores'::regclass) AS holds
    FROM pg_locks
    WHERE locktype = 'advisory' AND objid = $1::int4::oid
      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
      AND classid::int4 IN ('coppice_stores'::regclass::int4, ~ 'coppice_stores'::regclass::int4)
    GROUP BY pid)
  SELECT format('backend %s (role %s, application %L%s)',
      pid, usename, application_name, ', from ' || host(client_addr)),
    waits, holds
  FROM pg_stat_activity JOIN locks USING (pid)
  WHERE datname = current_database() AND pid <> pg_backend_pid())sql"};

}  // namespace coppice::store::pg
