"""Draws the plots of docs/performance.md as SVG. All axes are linear and begin at zero."""

import math

WIDTH = 720
OURS, THEIRS, LIMIT = "#1f6fb4", "#9aa3ab", "#e0a030"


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
