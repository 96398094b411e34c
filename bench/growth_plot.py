"""The plots of bench/growth, as SVG: a row of panels for each table, over a logarithmic axis."""

import math
import os

from mapreduce_plot import BLUE, RED, WIDTH, picture, text

ROW, TOP, HIGH, LEFT, WIDE = 190, 50, 110, 56, 175
# (title, keys, is the scale logarithmic?); a table gets the three whose keys it has.
PANELS = (("MB/s", ["mb_per_s"], False), ("calls/s", ["calls_per_s"], False),
          ("ms: p50 blue, p99 red", ["p50_ms", "p99_ms"], True),
          ("CPU, s/GB: all blue, servers red", ["cpu_s_per_gb", "servers_cpu_s_per_gb"], False),
          ("master's CPU, µs a call", ["master_cpu_us"], False),
          ("s: cached blue, cold red", ["start_s", "cold_start_s"], True),
          ("memory, MiB", ["memory_mib"], True), ("on disk, MiB", ["disk_mib"], True))


def short(number):
    return f"{number / 1e6:g}M" if number >= 1e6 else f"{number / 1e3:g}k" if number >= 1e4 else f"{number:g}"


def ticks_of(values, is_log):
    if is_log:
        powers = [math.floor(math.log10(value)) for value in values]
        return [10.0 ** power for power in range(min(powers), max(powers) + 2)]
    unit = 10.0 ** math.floor(math.log10(max(values)))
    top = math.ceil(max(values) / unit) * unit
    return [0, top / 2, top]


def share(value, ticks, is_log):
    low, at, high = map(math.log if is_log else float, (min(ticks), value, max(ticks)))
    return (at - low) / (high - low or 1)


def panel(left, floor, rows, axis, title, keys, is_log):
    counts = [row[axis] for row in rows]
    xs = [left + WIDE * share(count, counts, True) for count in counts]
    ticks = ticks_of([row[key] for row in rows for key in keys], is_log)
    out = [text(left, floor - HIGH - 10, title, size=11)]
    out += [text(x, floor + 15, short(count), "middle", 11) for x, count in zip(xs, counts)]
    for tick in ticks:
        y = floor - HIGH * share(tick, ticks, is_log)
        out.append(f'<line x1="{left}" x2="{left + WIDE}" y1="{y:.1f}" y2="{y:.1f}" stroke="#dddddd"/>' +
                   text(left - 6, y + 4, short(tick), "end", 11))
    for key, color in zip(keys, (BLUE, RED)):
        points = " ".join(f"{x:.1f},{floor - HIGH * share(row[key], ticks, is_log):.1f}" for x, row in zip(xs, rows))
        out.append(f'<polyline points="{points}" fill="none" stroke="{color}" stroke-width="2"/>')
    return out


def plot(tables, folder):
    os.makedirs(folder, exist_ok=True)
    for axis in ("clients", "servers", "files"):
        names = sorted(name for name in tables if name.startswith(axis))
        out = []
        for number, name in enumerate(names):
            rows = tables[name]
            out.append(text(12, number * ROW + 20, f"{', '.join(name.split()[1:])}: by number of {axis}", size=14))
            for column, what in enumerate(what for what in PANELS if what[1][0] in rows[0]):
                out += panel(LEFT + column * WIDTH // 3, number * ROW + TOP + HIGH, rows, axis, *what)
        with open(os.path.join(folder, f"growth-{axis}.svg"), "w", encoding="utf-8") as file:
            file.write(picture(len(names) * ROW, out))
