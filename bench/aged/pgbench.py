# SPDX-License-Identifier: BSD-3-Clause
"""The keyed increment as one prepared statement, with a connection that deletes expired keys."""
import re
import subprocess

from aged_stores import ACTORS, PostgresqlStore
from cluster import DEADLINE, require
from deployment import CONNECTIONS, Throughput, running

DATABASE = "pgbench"
TABLES = """
  CREATE TABLE counters (id int PRIMARY KEY, value int8 NOT NULL);
  INSERT INTO counters SELECT generate_series(1, {actors}), 0;
  CREATE TABLE keys AS SELECT n % {actors} + 1 AS counter, gen_random_uuid()::text AS key,
    0::int8 AS reply, now() + interval '1 year' AS expiry FROM generate_series(1, {keys}) n;
  ALTER TABLE keys ADD PRIMARY KEY (counter, key) WITH (fillfactor = 70);
  CREATE INDEX ON keys (expiry)"""
# A repeated key would violate the primary key, and roll the increment back.
INCREMENT = r"""\set id random(1, {actors})
  WITH c AS (UPDATE counters SET value = value + 1 WHERE id = :id RETURNING id, value)
  INSERT INTO keys SELECT id, gen_random_uuid(), value, now() + interval '{ttl} s' FROM c
  RETURNING reply;"""
SWEEP = r"""DELETE FROM keys WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM keys WHERE expiry < now() ORDER BY expiry LIMIT 1000));
  \sleep 20 ms"""


def prepare(store: PostgresqlStore, keys: int) -> None:
    store.create(DATABASE)
    store.query(DATABASE, TABLES.format(actors=ACTORS, keys=keys))
    store.query(DATABASE, "VACUUM ANALYZE")


def measure(store: PostgresqlStore, period: int) -> tuple[Throughput, str]:
    """Warms up for one period, and measures two."""
    def command(name: str, script: str, clients: int, seconds: int) -> list[str]:
        (store.folder / name).write_text(script + "\n")
        return list(map(str, store.server.programs.command(
            "pgbench", "-n", "-Mprepared", f"-c{clients}", f"-T{seconds}", "-f",
            store.folder / name, store.server.url(DATABASE))))

    def counts() -> list[int]:
        return list(map(int, store.query(DATABASE, f"""SELECT sum(value), (SELECT count(*) FROM keys
            WHERE expiry < now() + interval '{2 * period} s') FROM counters""").split("|")))

    def increment(seconds: int) -> str:
        script = INCREMENT.format(actors=ACTORS, ttl=period)
        ran = subprocess.run([*command("increment.sql", script, CONNECTIONS, seconds), "-P1"],
                             text=True, capture_output=True, timeout=seconds + DEADLINE,
                             check=False)
        require(ran.returncode == 0, f"pgbench has failed: {ran.stderr}")
        return ran.stdout + ran.stderr

    store.flush(DATABASE)
    increment(period)
    old_sum, old_keys = counts()
    with running(*command("sweep.sql", SWEEP, 1, 3_600)):
        output = increment(2 * period + 1)  # it connects during the first second
    new_sum, new_keys = counts()
    added = new_sum - old_sum
    deleted = old_keys + added - new_keys
    require(f"processed: {added}\n" in output, f"the counters rose by {added}, but: {output}")
    require(deleted > 0, "pgbench has deleted no key")
    rates = [float(rate) for rate in re.findall(r"s, ([\d.]+) tps", output)]
    return Throughput(rates[1:]), f"{added:,} keys added, {deleted:,} deleted"
