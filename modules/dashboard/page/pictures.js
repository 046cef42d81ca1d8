// The pictures of the dashboard: Chart draws figures over time, and Shards draws which replicas of
// shards a node has. Their colours come from dashboard.css.
import { html, useEffect, useRef } from "./htm-preact.js";
import { plural, timeOfDay } from "./words.js";

const HEIGHT = 120;
const SECONDS_MIN = 60; // A chart shows at least this time.

const colour = (name) =>
  getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

// Draws lines at the times of failures behind a chart.
function drawMarks(chart, marks) {
  const { left, top, width, height } = chart.bbox;
  for (const mark of marks) {
    const x = Math.round(chart.valToPos(mark.at / 1000, "x", true));
    if (x < left || x > left + width) continue;
    chart.ctx.fillStyle = colour(mark.grade);
    chart.ctx.fillRect(x, top, Math.max(1, devicePixelRatio), height);
  }
}

function newPlot(place, { lines, unit, least }, data, marks) {
  const axis = {
    stroke: colour("muted"),
    grid: { stroke: colour("line"), width: 1 },
    ticks: { show: false },
    font: "11px system-ui, sans-serif",
  };
  const times = (chart, values) =>
    values.map((value) => timeOfDay(value * 1000).slice(0, value % 60 ? 8 : 5));
  const options = {
    width: place.clientWidth,
    height: HEIGHT,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: (chart, low, high) => [Math.min(low, high - SECONDS_MIN), high] },
      y: { range: (chart, low, high) => [0, Math.max(high * 1.15, least)] },
    },
    axes: [
      { ...axis, grid: { show: false }, size: 22, space: 70, values: times },
      { ...axis, size: 50, space: 28, values: (chart, values) => values.map(unit) },
    ],
    series: [
      {},
      ...lines.map((line, i) => ({
        stroke: colour(line.colour),
        fill: i === 0 ? `${colour(line.colour)}22` : undefined,
        width: 1.5,
        points: { show: false },
      })),
    ],
    hooks: { drawClear: [(chart) => drawMarks(chart, marks.current)] },
  };
  return new uPlot(options, data, place);
}

// `lines` say which members of the samples to draw, and in which colours. The function `unit`
// returns a value as text. The vertical axis always reaches the value `least`. `marks` are events,
// which are drawn as vertical lines.
export function Chart({ lines, unit, least, samples, marks }) {
  const place = useRef(null);
  const plot = useRef(null);
  const shown = useRef([]);
  shown.current = marks;
  const column = (key) => samples.map((sample) => sample[key]);
  const data = useRef(null);
  data.current = [column("at").map((at) => at / 1000), ...lines.map(({ key }) => column(key))];
  useEffect(() => {
    const draw = () => {
      if (plot.current) plot.current.destroy();
      plot.current = newPlot(place.current, { lines, unit, least }, data.current, shown);
    };
    draw();
    const dark = matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", draw);
    const size = new ResizeObserver(([{ target }]) =>
      plot.current.setSize({ width: target.clientWidth, height: HEIGHT }),
    );
    size.observe(place.current);
    return () => {
      dark.removeEventListener("change", draw);
      size.disconnect();
      plot.current.destroy();
    };
  }, []);
  useEffect(() => plot.current.setData(data.current));
  return html`<div ref=${place} aria-hidden="true"></div>`;
}

// A panel with a chart. Each of the `figures` above it is a value, a label and maybe a grade.
export function Figures({ title, figures, children }) {
  return html`<section class="panel chart">
    <h2>${title}</h2>
    <p class="figures">
      ${figures.map(([value, label, grade]) => html`<span><b class=${grade}>${value}</b>${` ${label}`}</span>`)}
    </p>
    ${children}
  </section>`;
}

function drawShards(canvas, shards, kinds) {
  const columns = shards <= 64 ? 16 : shards <= 512 ? 32 : 64;
  const rows = Math.ceil(shards / columns);
  const step = canvas.clientWidth / columns;
  const side = step - (step > 5 ? 1.5 : 0.5);
  canvas.width = Math.round(canvas.clientWidth * devicePixelRatio);
  canvas.height = Math.round(rows * step * devicePixelRatio);
  canvas.style.aspectRatio = `${columns} / ${rows}`;
  const pen = canvas.getContext("2d");
  pen.scale(devicePixelRatio, devicePixelRatio);
  const names = ["none", "learner", "follower", "primary", "fresh"];
  const colours = Object.fromEntries(names.map((name) => [name, colour(name)]));
  for (let id = 0; id < shards; ++id) {
    const x = (id % columns) * step;
    const y = Math.floor(id / columns) * step;
    pen.fillStyle = colours[kinds.get(id) || "none"];
    pen.fillRect(x, y, side, side);
  }
}

// Each shard is a square, at the same place for each node. The function `isFresh` returns true for
// a shard if the node has become its primary just now.
export function Shards({ shards, replicas, isFresh }) {
  const canvas = useRef(null);
  const draw = () => {
    const kinds = new Map([
      ...replicas.learners.map((id) => [id, "learner"]),
      ...replicas.followers.map((id) => [id, "follower"]),
      ...replicas.primaries.map((id) => [id, isFresh(id) ? "fresh" : "primary"]),
    ]);
    drawShards(canvas.current, shards, kinds);
  };
  const newest = useRef(null);
  newest.current = draw;
  useEffect(draw);
  useEffect(() => {
    const size = new ResizeObserver(() => canvas.current && newest.current());
    size.observe(canvas.current);
    return () => size.disconnect();
  }, []);
  const served = plural(replicas.primaries.length, "shard");
  const words = `Serves ${served}, and is a follower for ${replicas.followers.length}`;
  return html`<canvas ref=${canvas} role="img" aria-label=${words}></canvas>`;
}
