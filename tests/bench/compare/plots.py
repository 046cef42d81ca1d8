"""Draws the plots of docs/performance.md as SVG. The axes are linear and begin at zero, except in curves()."""

import math

WIDTH = 720
OURS, THEIRS, LIMIT = "#1f6fb4", "#9aa3ab", "#e0a030"
CURVE_COLOURS = [OURS, "#c8452f", "#2a9d8f", "#6b737b"]


def text(x, y, words, anchor="start", more=""):
    return f"<text x='{x:.0f}' y='{y:.0f}' text-anchor='{anchor}'{more}>{words}</text>"


def heading(y, words):
    return text(12, y, words, more=" font-weight='bold'")


def picture(height, parts):
    return "\n".join([f"<svg xmlns='http://www.w3.org/2000/svg' width='{WIDTH}' height='{height}' "
                      f"viewBox='0 0 {WIDTH} {height}' font-family='sans-serif' font-size='13'>",
                      f"<rect width='{WIDTH}' height='{height}' fill='white'/>", *parts, "</svg>\n"])


def bars(panels):
    """Each panel is (title, bars), and has its own scale. A bar is (label, colour, value, the value as text)."""
    left, length, parts, y = 250, WIDTH - 330, [], 0
    for title, rows in panels:
        parts.append(heading(y + 24, title))
        y += 34
        largest = max(value for _, _, value, _ in rows)
        for label, colour, value, figure in rows:
            width = max(value / largest * length, 1)
            parts += [text(left - 8, y + 13, label, "end"),
                      f"<rect x='{left}' y='{y}' width='{width:.1f}' height='17' fill='{colour}'/>",
                      text(left + width + 6, y + 13, figure)]
            y += 22
    return picture(y + 10, parts)


def timelines(panels, step):
    """Each panel is (title, colour, first time, values), and has its own scale. The values are `step` seconds apart.

    A red line marks the time zero.
    """
    left, length, height, parts, y = 70, WIDTH - 90, 80, [], 0
    begin = min(first for _, _, first, _ in panels)
    end = max(first + len(values) * step for _, _, first, values in panels)

    def x_of(time):
        return left + (time - begin) / (end - begin) * length

    for title, colour, first, values in panels:
        parts.append(heading(y + 24, title))
        y += 36 + height
        largest = max(*values, 1)
        unit = 10 ** math.floor(math.log10(largest))
        top = math.ceil(largest / unit) * unit
        steps = "".join(f"V{y - value / top * height:.1f}H{x_of(first + (i + 1) * step):.1f}"
                        for i, value in enumerate(values))
        parts += [f"<path d='M{left} {y - height}h{length}' stroke='#e4e4e4'/>",
                  f"<path d='M{x_of(first):.1f} {y}{steps}V{y}z' fill='{colour}'/>",
                  f"<path d='M{left} {y - height}V{y}h{length}' fill='none' stroke='#888'/>",
                  f"<path d='M{x_of(0):.1f} {y - height}V{y + 4}' stroke='#d03030'/>",
                  text(left - 6, y - height + 5, f"{top:,}", "end"), text(left - 6, y + 4, 0, "end")]
    parts += [text(x_of(second), y + 18, second, "middle") for second in range(math.ceil(begin), math.floor(end) + 1)]
    parts.append(text(left + length / 2, y + 38, "seconds since the kill", "middle"))
    return picture(y + 48, parts)


def logarithmic_axis(values, begin, end):
    """Returns the function that places a value between `begin` and `end`, and the ticks: 1, 2, 5, 10 and so on."""
    ticks = [digit * 10.0 ** power for power in range(-3, 8) for digit in (1, 2, 5)]
    low, high = min(values) / 1.5, max(values) * 1.5  # Leaves room for the labels of the points.
    return (lambda value: begin + (end - begin) * math.log(value / low, high / low),
            [tick for tick in ticks if low <= tick <= high])


def curves(title, x_title, y_title, points_by_label):
    """Draws a line for each label. A point is (its own label, x, y). Both axes are logarithmic."""
    left, right, top, bottom = 70, WIDTH - 30, 70, 450
    _, xs, ys = zip(*(point for points in points_by_label.values() for point in points))
    (x_of, x_ticks), (y_of, y_ticks) = logarithmic_axis(xs, left, right), logarithmic_axis(ys, bottom, top)
    parts = [heading(24, title), text((left + right) / 2, bottom + 40, x_title, "middle"),
             text(-(top + bottom) / 2, 22, y_title, "middle", " transform='rotate(-90)'")]
    for tick in x_ticks:
        parts += [f"<path d='M{x_of(tick):.1f} {top}V{bottom}' stroke='#e4e4e4'/>",
                  text(x_of(tick), bottom + 18, f"{tick:,.0f}", "middle")]
    for tick in y_ticks:
        parts += [f"<path d='M{left} {y_of(tick):.1f}H{right}' stroke='#e4e4e4'/>",
                  text(left - 6, y_of(tick) + 4, f"{tick:,g}", "end")]
    for number, ((label, points), colour) in enumerate(zip(points_by_label.items(), CURVE_COLOURS)):
        line = " ".join(f"{x_of(x):.1f},{y_of(y):.1f}" for _, x, y in points)
        parts += [f"<polyline points='{line}' fill='none' stroke='{colour}' stroke-width='2'/>",
                  f"<path d='M{left + 165 * number} 48h18' stroke='{colour}' stroke-width='3'/>",
                  text(left + 165 * number + 24, 52, label)]
        shift, anchor = (-7, "end") if number % 2 else (7, "start")  # Keeps the labels of close points apart.
        for own_label, x, y in points:
            parts += [f"<circle cx='{x_of(x):.1f}' cy='{y_of(y):.1f}' r='3.5' fill='{colour}'/>",
                      text(x_of(x) + shift, y_of(y) + shift + 4, f"{own_label:,}", anchor,
                           f" fill='{colour}' font-size='11'")]
    return picture(bottom + 52, parts)
