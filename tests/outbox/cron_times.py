# SPDX-License-Identifier: BSD-3-Clause
"""Prints COUNT cases for calendar_test.cpp, computed by cronsim (python3-cronsim in Debian 13).

Usage: cron_times.py COUNT > cron_times.txt
"""
import itertools
import random
import sys
from datetime import datetime, timezone
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

FIELDS = [["0", "30", "*/20", "5,45", "10-50/15", "*"], ["0", "1", "2", "2", "23", "*", "1-3", "*/2"],
          ["*"] * 9 + ["31", "1-7", "*/2", "29"], ["*"] * 9 + ["2", "MAR-oct", "3/4"],
          ["*"] * 6 + ["0", "7", "mon-fri", "*/3"]]
CLOCK_CHANGES = [("Europe/Berlin", 3, 26), ("Europe/Berlin", 10, 29), ("America/New_York", 3, 12),
                 ("America/New_York", 11, 5), ("America/Santiago", 4, 2), ("America/Santiago", 9, 3),
                 ("Asia/Kathmandu", 1, 1)]

chance = random.Random(1)
for _ in range(int(sys.argv[1])):
    cron = " ".join(chance.choice(values) for values in FIELDS)
    zone, month, day = chance.choice(CLOCK_CHANGES)
    start = int(datetime(2023, month, day, tzinfo=timezone.utc).timestamp()) + chance.randint(-9_000, 25_000)
    if month == 9 and "*" in "".join(cron.split()[:2]):
        continue  # where midnight is skipped, cronsim 2.6 takes the following hour for hour 0
    try:
        times = itertools.islice(CronSim(cron, datetime.fromtimestamp(start, ZoneInfo(zone))), 6)
    except CronSimError:
        continue
    # Later rules of a zone may still change. cronsim can begin in the past, within a repeated hour.
    print(f"{cron};{zone}", start, *(int(x.timestamp()) for x in times if x.year < 2025 and x.timestamp() > start))
