# SPDX-License-Identifier: BSD-3-Clause
"""The checker finds planted losses and stale reads, and accepts what concurrency allows."""
import unittest

from history import Reply, longest_gap, lost_writes, stale_reads

WRITE = Reply(True, "a", length=2, last=20, sent=1, received=3)


def read(length: int, sent: float, key: str = "a") -> Reply:
    return Reply(False, key, length, 10 * length, sent, received=sent + 2)


class HistoryTest(unittest.TestCase):
    def test_unacknowledged_writes_may_be_stored(self) -> None:
        self.assertEqual(lost_writes([read(0, sent=0), WRITE], {"a": [10, 20, 30]}), [])

    def test_a_missing_replaced_or_moved_id_is_lost(self) -> None:
        for stored in [], [10], [10, 30], [10, 30, 20]:
            self.assertEqual(lost_writes([WRITE], {"a": stored}), [WRITE])

    def test_a_write_that_only_a_read_has_seen_must_survive(self) -> None:
        self.assertEqual(lost_writes([read(1, sent=0)], {"a": [30]}), [read(1, sent=0)])

    def test_a_read_that_misses_an_acknowledged_write_is_stale(self) -> None:
        self.assertEqual(stale_reads([read(1, sent=4), WRITE, read(2, sent=4)]), [read(1, sent=4)])

    def test_reads_behind_an_earlier_read_are_stale(self) -> None:
        late = [read(1, sent=3), read(1, sent=6)]
        self.assertEqual(stale_reads([read(2, sent=0), *late]), late)

    def test_concurrent_reads_and_other_keys_are_not_stale(self) -> None:
        self.assertEqual(stale_reads([WRITE, read(1, sent=2), read(0, sent=4, key="b")]), [])

    def test_only_a_write_ends_a_gap(self) -> None:
        self.assertEqual(longest_gap([WRITE, read(2, sent=8)], 0, 20), 17)


if __name__ == "__main__":
    unittest.main()
