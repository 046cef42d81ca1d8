"""Converts times and durations between JSON and the module datetime.

Python's types end at microseconds, and at the years 1 and 9999. So digits beyond are dropped, and
a value outside the range becomes the highest or lowest one, which also stand for the infinities.
"""

from __future__ import annotations

from datetime import datetime, timedelta, timezone

_LATEST = datetime.max.replace(tzinfo=timezone.utc)
_EARLIEST = datetime.min.replace(tzinfo=timezone.utc)


def time_to_json(time: datetime) -> str:
    """`time` must have a time zone."""
    if not _EARLIEST < time < _LATEST:
        return "Infinity" if time >= _LATEST else "-Infinity"
    return time.astimezone(timezone.utc).isoformat()


def time_from_json(text: str) -> datetime:
    if text.startswith(("-", "0000-")):
        return _EARLIEST
    if text.find("-") != 4:
        return _LATEST
    whole, _, fraction = text.removesuffix("Z").partition(".")
    return datetime.fromisoformat(whole).replace(microsecond=_micros(fraction), tzinfo=timezone.utc)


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
