"""Commits to the shop at a steady rate, and observes from outside how far the dashboard trails."""

from __future__ import annotations

import time

from shop import Dashboard

SAMPLE_SECONDS = 0.1


def steady_load(job: Dashboard, rate: float, seconds: float) -> list[float]:
    """Returns samples of the lag: the age of the oldest transaction that the dashboard does not show, in seconds."""
    shop, lags = job.shop, []
    began = next_commit = next_sample = time.monotonic()
    while (now := time.monotonic()) < began + seconds:
        if now >= next_sample:
            job.check_running()
            lags.append(now - shop.commit_times.get(shop.newest_shown() + 1, now))
            next_sample = now + SAMPLE_SECONDS
        elif now >= next_commit:
            shop.commit()
            next_commit += 1 / rate
        else:
            time.sleep(min(next_commit, next_sample) - now)
    return lags
