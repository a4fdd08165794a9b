"""Durations and back-off."""

import math
import random
from datetime import timedelta
from typing import TypeAlias

Duration: TypeAlias = float | timedelta
"""A number of seconds, or a timedelta."""

_SECONDS_MAX = 10 * 365 * 86_400  # The broker refuses longer delays.


def to_seconds(name: str, value: Duration, *, positive: bool = False) -> float:
    """Converts a duration, or raises a ValueError that names the setting."""
    seconds = value.total_seconds() if isinstance(value, timedelta) else value
    if isinstance(seconds, bool) or not isinstance(seconds, int | float):
        raise ValueError(f"{name} must be a number of seconds or a timedelta, not {value!r}")
    if not 0 <= seconds <= _SECONDS_MAX or (positive and seconds == 0):
        lowest = "more than 0" if positive else "at least 0"
        raise ValueError(f"{name} must be {lowest} and at most ten years, not {value!r}")
    return seconds


def to_millis(name: str, value: Duration, *, positive: bool = False) -> int:
    """Converts a duration, and rounds it up so that a short one does not become 0."""
    return math.ceil(round(to_seconds(name, value, positive=positive) * 1000, 6))


class Backoff:
    """A delay that doubles with each failure, up to a limit. Jitter shortens it by up to half."""

    def __init__(self, first: Duration = 1, limit: Duration = 300) -> None:
        self.first = to_seconds("first", first, positive=True)
        self.limit = to_seconds("limit", limit)
        if self.limit < self.first:
            raise ValueError("the limit of a back-off must not be less than its first delay")

    def __call__(self, failures: int) -> float:
        """Returns the seconds to wait after this number of failures."""
        delay = min(self.first * 2.0 ** min(failures - 1, 64), self.limit)
        return delay * random.uniform(0.5, 1)
