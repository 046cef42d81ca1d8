"""Converts times and durations between JSON and the module datetime.

Python's types end at microseconds, and at the years 1 and 9999. So digits beyond are dropped, and
a value outside the range becomes the highest or lowest one, which also stand for the infinities.
But a time that is passed back as it came keeps its nanoseconds, because it may be a key or a cursor.
"""

from __future__ import annotations

from datetime import datetime, timedelta, timezone
from typing import Any, Optional, SupportsIndex, Tuple

_LATEST = datetime.max.replace(tzinfo=timezone.utc)
_EARLIEST = datetime.min.replace(tzinfo=timezone.utc)


class _FineTime(datetime):
    """A time with digits beyond microseconds. One that is computed from it has no `json`."""

    json: Optional[str] = None

    def __reduce_ex__(self, protocol: SupportsIndex) -> Tuple[Any, ...]:
        return (*super().__reduce_ex__(protocol), vars(self))


def time_to_json(time: datetime) -> str:
    """`time` must have a time zone."""
    if isinstance(time, _FineTime) and time.json is not None:
        return time.json
    if not _EARLIEST < time < _LATEST:
        return "Infinity" if time >= _LATEST else "-Infinity"
    return time.astimezone(timezone.utc).isoformat()


def time_from_json(text: str) -> datetime:
    if text.startswith(("-", "0000-")):
        return _EARLIEST
    if text.find("-") != 4:
        return _LATEST
    whole, _, fraction = text.removesuffix("Z").partition(".")
    micros = f"{whole}.{_micros(fraction):06}+00:00"
    if len(fraction) <= 6:
        return datetime.fromisoformat(micros)
    time = _FineTime.fromisoformat(micros)
    time.json = text
    return time


def duration_to_json(duration: timedelta) -> str:
    if duration in (timedelta.min, timedelta.max):
        return "Infinity" if duration == timedelta.max else "-Infinity"
    seconds, micros = divmod(abs(duration) // timedelta.resolution, 1_000_000)
    sign = "-" if duration < timedelta() else ""
    return f"{sign}{seconds}.{micros:06}s" if micros else f"{sign}{seconds}s"


def duration_from_json(text: str) -> timedelta:
    sign = -1 if text.startswith("-") else 1
    seconds, _, fraction = text.strip("-s").partition(".")
    try:
        return sign * timedelta(seconds=int(seconds), microseconds=_micros(fraction))
    except (OverflowError, ValueError):  # The latter for "Infinity".
        return timedelta.max if sign > 0 else timedelta.min


def _micros(fraction: str) -> int:
    return int(fraction[:6].ljust(6, "0"))
