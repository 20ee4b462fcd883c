// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string_view>

/// The SQL of the PostgreSQL engine. Keys include the cluster's prefix. A version is the server's
/// clock in microseconds since 1970, or the previous version plus one if that is greater.
namespace coppice::store::pg {

struct statement {
  const char* text;
  const char* name = nullptr;  ///< set if the statement runs often enough to be prepared
};

// ---- connections and transactions ---------------------------------------------------------------

inline constexpr statement backend_pid{"SELECT pg_backend_pid()"};
inline constexpr statement discard_plans{"DISCARD PLANS"};
inline constexpr statement begin_read_committed{"BEGIN ISOLATION LEVEL READ COMMITTED", "begin"};
inline constexpr statement commit_transaction{"COMMIT", "commit"};
inline constexpr statement roll_back{"ROLLBACK"};

/// $1 is `for_session` or `for_transaction`. $2 limits a transaction, in ms, on version 17 and
/// later. Returns the server's start time.
///
/// The TCP settings mirror the client's. With them and $2, the server ends the transaction of a
/// client that is paused or lost, and so releases its locks.
///
/// A backend that waits for a lock does not notice that its client has left, so `lock_timeout` is
/// shorter than the client's timeout. The planner settings make every statement use the primary
/// key, whatever the statistics say. Without `row_security`, a policy causes an error instead of
/// hiding rows.
inline constexpr statement apply_settings{R"(
  SELECT pg_postmaster_start_time(),
    set_config('synchronous_commit', 'on', $1::bool),
    set_config('client_min_messages', 'warning', $1),
    set_config('default_transaction_isolation', 'read committed', $1),
    set_config('lock_timeout', '2s', $1),
    set_config('tcp_user_timeout', '5000', $1),
    set_config('tcp_keepalives_idle', '3', $1),
    set_config('tcp_keepalives_interval', '3', $1),
    CASE WHEN current_setting('transaction_timeout', true) IS NOT NULL
      THEN set_config('transaction_timeout', $2::int8::text, $1) END,
    set_config('row_security', 'off', $1),
    set_config('enable_seqscan', 'off', $1),
    set_config('enable_bitmapscan', 'off', $1),
    set_config('enable_hashjoin', 'off', $1),
    set_config('enable_mergejoin', 'off', $1),
    set_config('jit', 'off', $1),
    set_config('plan_cache_mode', 'force_generic_plan', $1))"};
inline constexpr std::string_view for_session{"\0", 1}, for_transaction{"\1", 1};
inline constexpr std::string_view no_time_limit{"\0\0\0\0\0\0\0\0", 8};

/// Whether the server is a standby, and whether it refuses writes.
inline constexpr statement read_role{
    "SELECT pg_is_in_recovery(), current_setting('transaction_read_only')::bool"};

/// The name of a WAL file begins with its timeline. Returns no row on a standby.
inline constexpr statement read_timeline{R"(
  SELECT ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int8
  WHERE NOT pg_is_in_recovery())"};

// ---- standbys -----------------------------------------------------------------------------------

// `pg_stat_get_wal_senders` is the source of the view `pg_stat_replication`, which also copies the
// state of every backend. Without `pg_read_all_stats`, the columns used here are null.

/// Like `read_timeline`, and whether a standby may be synchronous.
inline constexpr statement read_timeline_and_standby{R"(
  SELECT ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int8,
    EXISTS (SELECT FROM pg_stat_get_wal_senders()
      WHERE sync_state IS NULL OR sync_state IN ('sync', 'quorum'))
  WHERE NOT pg_is_in_recovery())"};

/// One row for each connected standby; see `standby_report`.
inline constexpr statement read_standbys{R"(
  SELECT pg_postmaster_start_time(), pg_current_wal_flush_lsn(), flush_lsn, sync_state
  FROM pg_stat_get_wal_senders())",
                                         "read_standbys"};

/// Adds an empty message to the write-ahead log, and returns its position. The commit then waits
/// for the standby even if the transaction has changed no row.
inline constexpr statement log_message{"SELECT pg_logical_emit_message(true, 'coppice', ''::text)",
                                       "log_message"};

// ---- tables -------------------------------------------------------------------------------------

inline constexpr statement find_relation{"SELECT WHERE to_regclass($1::text) IS NOT NULL"};

/// The schema that has the visible tables, or would get them; the search path; whether the tables
/// exist; whether a `coppice_records` earlier in the path hides the one of that schema.
inline constexpr statement locate_tables{R"(
  SELECT coalesce(c.relnamespace::regnamespace::text, quote_ident(current_schema())),
    current_setting('search_path'), c.oid IS NOT NULL,
    EXISTS (SELECT FROM pg_class r WHERE r.relname = 'coppice_records'
      AND r.relnamespace = c.relnamespace AND r.oid <> to_regclass('coppice_records'))
  FROM (SELECT) one LEFT JOIN pg_class c ON c.oid = to_regclass('coppice_stores'))"};

/// The schemas other than $1 that have the tables: the quoted name; whether this role may read
/// them; whether the search path names the schema. Returns none if $1 has the comment $2.
inline constexpr statement find_other_schemas{R"sql(
  SELECT quote_ident(nspname),
    has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
      AND NOT row_security_active(c.oid),
    nspname IN (SELECT replace(btrim(name, ' "'), '$user', current_user)
      FROM unnest(string_to_array(current_setting('search_path'), ',')) name)
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE relname = 'coppice_stores' AND relkind IN ('r', 'p') AND relpersistence <> 't'
    AND quote_ident(nspname) <> $1::text
    AND obj_description(to_regnamespace(nullif($1, '')), 'pg_namespace') IS DISTINCT FROM $2::text
  ORDER BY 1)sql"};

inline constexpr statement lock_schema{"SELECT pg_advisory_xact_lock(7163376926)"};
inline constexpr statement create_records{R"(
  CREATE TABLE IF NOT EXISTS coppice_records
    (key bytea PRIMARY KEY, version int8 NOT NULL, value bytea NOT NULL))"};
inline constexpr statement create_stores{R"(
  CREATE TABLE IF NOT EXISTS coppice_stores
    (cluster text PRIMARY KEY, format int8 NOT NULL, id bytea NOT NULL, number int8 NOT NULL))"};

/// Older releases created this index, which prevents heap-only updates. Dropping it blocks all
/// readers, so the transaction must not wait for a backup or for the standby.
inline constexpr statement drop_old_index{"DROP INDEX IF EXISTS coppice_erased"};
inline constexpr statement avoid_waiting{R"(
  SELECT set_config('lock_timeout', '100ms', true),
    set_config('synchronous_commit', 'local', true))"};

// ---- a cluster's row in coppice_stores; $1 is the cluster's name --------------------------------

/// $2: format, $3: identity. Returns a row if the store is new.
inline constexpr statement add_store{R"(
  INSERT INTO coppice_stores VALUES (convert_from($1::bytea, 'UTF8'), $2::int8, $3::bytea, 0)
  ON CONFLICT DO NOTHING RETURNING 1)"};

inline constexpr statement find_store{R"(
  SELECT format, id, number FROM coppice_stores
  WHERE cluster = convert_from($1::bytea, 'UTF8'))",
                                      "find_store"};

/// Returns a row for five minutes after an operator has accepted a lower timeline.
inline constexpr statement find_timeline_acceptance{R"(
  SELECT FROM coppice_stores
  WHERE cluster = convert_from($1::bytea, 'UTF8') || '/accept-timeline'
    AND abs(extract(epoch FROM now()) - number) < 300)"};

/// Returns no row unless the store's identity is $2. A counter that is ahead of the clock advances
/// by a second, because a node's request ids use the range up to the next number.
inline constexpr statement next_number{R"(
  UPDATE coppice_stores
  SET number = coalesce(
    nullif(greatest(number, (extract(epoch FROM clock_timestamp()) * 1000000)::int8), number),
    number + 1000000)
  WHERE cluster = convert_from($1::bytea, 'UTF8') AND id = $2::bytea RETURNING number)"};

// ---- records ------------------------------------------------------------------------------------

/// Writers share a lock that a restore holds exclusively; $1 is `cluster_scope::lock`. It is taken
/// in a statement of its own, so that the next statement's snapshot includes a finished restore.
///
/// The empty DELETE locks the tables under the usual `lock_timeout`. Later statements therefore
/// wait only for rows, and for at most $2 ms.
inline constexpr statement lock_for_write{R"(
  WITH tables AS (DELETE FROM coppice_records USING coppice_stores WHERE false)
  SELECT set_config('lock_timeout', $2::int8::text, true)
  FROM pg_advisory_xact_lock_shared('coppice_stores'::regclass::int4, $1::int4))",
                                          "lock_for_write"};
inline constexpr statement lock_for_restore{R"(
  SELECT pg_advisory_xact_lock('coppice_stores'::regclass::int4, $1::int4))"};

/// Applies a batch of changes ($3 to $7, and $10), provided that the store of cluster $1 has
/// identity $2. Returns key and version of each change whose version check passed.
///
/// A change's additional rows are a slice of $8 and $9, because a join would be a nested loop. They
/// are sorted to avoid deadlocks between nodes; the caller sorts the changes.
inline constexpr statement write_all{R"(
  WITH
  clock AS MATERIALIZED (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::int8 AS now),
  asked AS MATERIALIZED (
    SELECT unnest($3::bytea[]) AS key, unnest($4::int8[]) AS seen, unnest($5::bytea[]) AS value,
      unnest($6::int4[]) AS low, unnest($7::int4[]) AS high, unnest($10::int4[]) AS confirms, now
    FROM clock WHERE EXISTS (SELECT FROM coppice_stores
      WHERE cluster = convert_from($1::bytea, 'UTF8') AND id = $2::bytea)),
  made AS (
    INSERT INTO coppice_records AS r SELECT key, now, value FROM asked
    WHERE seen = 0 AND confirms = 0 AND value <> ''
    ON CONFLICT (key) DO NOTHING RETURNING r.key, r.version, array_position($3, r.key) AS n),
  changed AS (
    UPDATE coppice_records r SET version = greatest(r.version + 1, a.now), value = a.value
    FROM asked a WHERE r.key = a.key AND r.version = a.seen AND confirms = 0 AND a.value <> ''
    RETURNING r.key, r.version, low, high),
  dropped AS (
    DELETE FROM coppice_records r USING asked a
    WHERE r.key = a.key AND r.version = a.seen AND confirms = 0 AND a.value = ''
    RETURNING r.key, greatest(r.version + 1, a.now), low, high),
  was_none AS (
    SELECT key, now, low, high FROM asked a WHERE seen = 0 AND confirms = 0 AND value = ''
      AND NOT EXISTS (SELECT FROM coppice_records r WHERE r.key = a.key)),
  done AS (
    SELECT key, version, $6[n] AS low, $7[n] AS high FROM made
    UNION ALL TABLE changed UNION ALL TABLE dropped UNION ALL TABLE was_none),
  beside AS MATERIALIZED (
    SELECT unnest(($8::bytea[])[low:high]) AS key, version, unnest(($9::bytea[])[low:high]) AS value
    FROM done WHERE low <= high ORDER BY 1),
  put AS (
    INSERT INTO coppice_records SELECT * FROM beside WHERE value <> ''
    ON CONFLICT (key) DO UPDATE SET version = excluded.version, value = excluded.value),
  cut AS (DELETE FROM coppice_records r USING beside b WHERE r.key = b.key AND b.value = '')
  SELECT key, version FROM done UNION ALL
  SELECT a.key, 1 FROM asked a LEFT JOIN coppice_records r ON r.key = a.key
  WHERE a.confirms <> 0 AND coalesce(r.version, 0) = a.seen)",
                                     "write_all"};

/// A faster `write_all` for the common batch whose changes all update existing records.
inline constexpr statement update_with_rows{R"(
  WITH
  done AS (
    UPDATE coppice_records r SET value = a.value, version =
      greatest(r.version + 1, (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::int8))
    FROM (SELECT unnest($3::bytea[]) AS key, unnest($4::int8[]) AS seen,
      unnest($5::bytea[]) AS value, unnest($6::int4[]) AS low, unnest($7::int4[]) AS high) a
    WHERE r.key = a.key AND r.version = a.seen
      AND EXISTS (SELECT FROM coppice_stores
        WHERE cluster = convert_from($1::bytea, 'UTF8') AND id = $2::bytea)
    RETURNING r.key, r.version, low, high),
  beside AS MATERIALIZED (
    SELECT unnest(($8::bytea[])[low:high]) AS key, version, unnest(($9::bytea[])[low:high]) AS value
    FROM done WHERE low <= high ORDER BY 1),
  put AS (
    INSERT INTO coppice_records SELECT * FROM beside WHERE value <> ''
    ON CONFLICT (key) DO UPDATE SET version = excluded.version, value = excluded.value),
  cut AS (DELETE FROM coppice_records r USING beside b WHERE r.key = b.key AND b.value = '')
  SELECT key, version FROM done)",
                                            "update_with_rows"};

/// A faster `update_with_rows` for a batch without additional rows.
inline constexpr statement update_all{R"(
  UPDATE coppice_records r SET value = a.value, version =
    greatest(r.version + 1, (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::int8))
  FROM (SELECT unnest($3::bytea[]) AS key, unnest($4::int8[]) AS seen,
    unnest($5::bytea[]) AS value) a
  WHERE r.key = a.key AND r.version = a.seen
    AND EXISTS (SELECT FROM coppice_stores
      WHERE cluster = convert_from($1::bytea, 'UTF8') AND id = $2::bytea)
  RETURNING r.key, r.version)",
                                      "update_all"};

/// A faster `write_all` for a batch of version checks.
inline constexpr statement check_all{R"(
  SELECT a.key, 1::int8 FROM (SELECT unnest($3::bytea[]) AS key, unnest($4::int8[]) AS seen) a
    LEFT JOIN coppice_records r ON r.key = a.key
  WHERE coalesce(r.version, 0) = a.seen
    AND EXISTS (SELECT FROM coppice_stores
      WHERE cluster = convert_from($1::bytea, 'UTF8') AND id = $2::bytea))",
                                     "check_all"};

inline constexpr statement read_records{R"(
  SELECT a.n, r.version, r.value FROM unnest($1::bytea[]) WITH ORDINALITY AS a(key, n)
    JOIN coppice_records r ON r.key = a.key)",
                                        "read_records"};

/// Scans from key $1 to before $2: at most $3 rows and $5 bytes, but at least one row. Values are
/// omitted unless $4 is 0.
inline constexpr statement read_rows{R"(
  SELECT key, value FROM (
    SELECT key, CASE $4::int4 WHEN 0 THEN value ELSE '' END AS value,
      sum(length(key) + CASE $4::int4 WHEN 0 THEN length(value) ELSE 0 END)
        OVER (ORDER BY key) AS bytes,
      row_number() OVER (ORDER BY key) AS n
    FROM (SELECT * FROM coppice_records WHERE key >= $1::bytea AND key < $2::bytea
      ORDER BY key LIMIT $3::int8) l) s
  WHERE bytes <= $5::int8 OR n = 1 ORDER BY key)",
                                     "read_rows"};

/// Many `read_rows` ($3 to $6) of at most $1 bytes each. Returns the number of its scan with each
/// row. A scan is left out if the earlier ones have $2 bytes or more.
inline constexpr statement read_ranges{R"(
  SELECT n, key, value FROM (
    SELECT n, key, value,
      sum(size) OVER (ORDER BY n GROUPS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS earlier
    FROM unnest($3::bytea[], $4::bytea[], $5::int8[], $6::int4[]) WITH ORDINALITY
      AS a(low, high, most, keys_only, n),
    LATERAL (
      SELECT *, sum(size) OVER (ORDER BY key ROWS UNBOUNDED PRECEDING) AS bytes FROM (
        SELECT key, CASE keys_only WHEN 0 THEN value ELSE '' END AS value,
          length(key) + CASE keys_only WHEN 0 THEN length(value) ELSE 0 END AS size
        FROM coppice_records WHERE key >= low AND key < high ORDER BY key LIMIT most) l) s
    WHERE bytes <= $1::int8 OR bytes = size) t
  WHERE coalesce(earlier, 0) < $2::int8)",
                                       "read_ranges"};

inline constexpr statement read_clock{
    "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::int8"};

/// Scans all of a small table, and about 200 random pages of a large one. $1 is the key prefix of
/// this cluster's durable actors, and only versions below $2 are deleted.
inline constexpr statement drop_tombstones{R"(
  DELETE FROM coppice_records r USING (
    SELECT key, version FROM coppice_records TABLESAMPLE SYSTEM
      (least(100, 200 * 8192 * 100.0 / greatest(pg_relation_size('coppice_records'), 1)))
    WHERE substr(key, 1, length($1::bytea)) = $1::bytea AND substr(value, 1, 1) = '\x03'
      AND version < least($2::int8, (extract(epoch FROM now()) * 1000000)::int8 - 86400000000)) old
  WHERE r.key = old.key AND r.version = old.version)"};

// ---- backup and restore -------------------------------------------------------------------------

inline constexpr statement begin_snapshot{"BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"};
inline constexpr statement wait_longer_for_locks{"SET LOCAL lock_timeout = '10s'"};
/// Must precede the first SELECT: a table that is truncated or recreated after the snapshot was
/// taken appears empty.
inline constexpr statement pin_tables{"LOCK coppice_records, coppice_stores IN ACCESS SHARE MODE"};
/// Replaces limits that are meant for short requests.
inline constexpr statement allow_long_transaction{R"(
  SELECT set_config('statement_timeout', '1h', true),
    set_config('idle_in_transaction_session_timeout', '10min', true),
    set_config('tcp_user_timeout', '0', true))"};

/// Counts from key $1 to before $2.
inline constexpr statement count_records{R"(
  SELECT count(*) FROM coppice_records WHERE key >= $1::bytea AND key < $2::bytea)"};

/// Deletes from key $1 to before $2, and returns a version greater than all deleted ones.
inline constexpr statement delete_records{R"(
  WITH old AS (
    DELETE FROM coppice_records WHERE key >= $1::bytea AND key < $2::bytea RETURNING version)
  SELECT greatest(max(version) + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::int8)
  FROM old)"};

inline constexpr statement insert_records{R"(
  INSERT INTO coppice_records SELECT unnest($1::bytea[]), $2::int8, unnest($3::bytea[]))"};

/// $1: cluster, $2: format, $3: identity, $4: the least value of the counter.
inline constexpr statement replace_store{R"(
  INSERT INTO coppice_stores AS s
  VALUES (convert_from($1::bytea, 'UTF8'), $2::int8, $3::bytea, $4::int8)
  ON CONFLICT (cluster) DO UPDATE
  SET format = excluded.format, id = excluded.id, number = greatest(s.number, excluded.number))"};

}  // namespace coppice::store::pg
