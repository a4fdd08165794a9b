// Plot draws lines over time with uPlot. No other module uses that library.

import {html, useEffect, useRef, useState} from '../vendor/preact.js';
import {formatBytes, formatDuration} from '../format.js';

// library is the promise of uPlot. It is loaded when the first plot appears, because it initializes
// Intl, which would delay the first paint.
let library = null;

function loadLibrary() {
  library ??= new Promise((resolve, reject) => {
    const script = document.createElement('script');
    script.src = new URL('vendor/uplot.js', import.meta.url); // relative to the bundle
    script.onload = () => (window.uPlot ? resolve(window.uPlot) : reject());
    script.onerror = () => {
      library = null; // The next attempt may find the node running again.
      script.remove();
      reject();
    };
    document.head.append(script);
  });
  return library;
}

// compact returns a short label such as "0.5", "250", "1.5k" or "2M".
function compact(n) {
  const [divisor, suffix] = n >= 1e6 ? [1e6, 'M'] : n >= 1e3 ? [1e3, 'k'] : [1, ''];
  return Number((n / divisor).toPrecision(3)) + suffix;
}

const decimalSteps = (from, to) =>
  Array.from({length: to - from}, (_, i) => [1, 2, 5].map(n => Number(`${n}e${from + i}`))).flat();

const minute = 60;
const hour = 60 * minute;
const day = 24 * hour;

// An axis has the distances that its ticks may have, the label of a tick, and the lowest value of
// its upper end.
export const rateAxis = {steps: decimalSteps(-1, 10), label: n => `${compact(n)}/s`, top: 1};
export const countAxis = {steps: decimalSteps(0, 10), label: compact, top: 4};
export const shareAxis = {steps: [0.25, 0.5, 1], label: share => `${100 * share}%`, top: 1};
export const millisAxis = {steps: decimalSteps(-1, 6), label: ms => `${Number(ms.toPrecision(3))} ms`, top: 1};
export const bytesAxis = {steps: Array.from({length: 20}, (_, i) => 256 << i), label: n => formatBytes(n), top: 1024};
export const durationAxis = {
  steps: [
    ...[1, 2, 5, 10, 15, 30],
    ...[1, 2, 5, 10, 20, 30].map(n => n * minute),
    ...[1, 2, 3, 6, 12].map(n => n * hour),
    ...decimalSteps(0, 5).map(n => n * day),
  ],
  label: seconds =>
    seconds > minute && seconds % minute
      ? `${formatDuration(seconds)} ${seconds % minute} s`
      : formatDuration(seconds),
  top: 4,
};

const timeSteps = [1, 2, 5, 10, 15, 30, 60, 120, 180, 240, 360, 720].map(n => n * minute);

function clockLabel(unixSeconds) {
  const date = new Date(1000 * unixSeconds);
  return [date.getHours(), date.getMinutes()].map(n => String(n).padStart(2, '0')).join(':');
}

// colorOf resolves the color of an element. A canvas understands neither variables nor
// light-dark().
const colorOf = (element, property = 'color') => getComputedStyle(element)[property];

// endPoints returns the last point of each run of values. A short run would otherwise be too small
// to see.
function endPoints(plot, series) {
  const values = plot.data[series];
  const isGap = i => (values[i] ?? null) === null;
  return values.flatMap((_, i) => (!isGap(i) && isGap(i + 1) ? [i] : []));
}

// Acks usually equal publishes. The dashes keep both lines visible.
const isDashed = field => field === 'ack_rate';

// drawingOrder puts the first lines on top, so that a healthy chart does not have the color of
// failures along its axis.
const drawingOrder = fields => fields.toReversed().sort((a, b) => isDashed(a) - isDashed(b));

const sizeOf = element => ({width: element.clientWidth, height: element.clientHeight});

function options(element, fields, axis, onHover) {
  const font = `11px ${getComputedStyle(element).fontFamily}`;
  const anyAxis = {font, stroke: () => colorOf(element), ticks: {show: false}};
  const grid = {width: 1, stroke: () => colorOf(element, 'borderTopColor')};
  return {
    ...sizeOf(element),
    padding: [8, 14, 0, 0],
    legend: {show: false},
    cursor: {
      y: false,
      drag: {x: false, y: false},
      sync: {key: 'history'},
      points: {size: 7},
      bind: {dblclick: () => null},
    },
    hooks: {setCursor: [plot => onHover(plot.cursor.idx ?? null)]},
    scales: {y: {range: (plot, min, max) => [0, Math.max(1.08 * max, axis.top)]}},
    axes: [
      {
        ...anyAxis,
        grid: {show: false},
        size: 24,
        space: 56,
        incrs: timeSteps,
        values: (plot, ticks) => ticks.map(clockLabel),
      },
      {
        ...anyAxis,
        grid,
        space: 26,
        incrs: axis.steps,
        values: (plot, ticks) => ticks.map(axis.label),
        size: (plot, labels) => 12 + 6.5 * Math.max(3, ...(labels ?? []).map(l => l.length)),
      },
    ],
    series: [
      {},
      ...drawingOrder(fields).map(field => {
        const swatch = element.querySelector(`[data-line=${field}]`);
        const stroke = () => colorOf(swatch, 'borderTopColor');
        return {
          stroke,
          width: 1.75,
          dash: isDashed(field) ? [5, 4].map(n => n * devicePixelRatio) : [],
          points: {show: false, filter: endPoints, size: 5, fill: stroke},
        };
      }),
    ],
  };
}

// Plot draws the given fields of a response from /api/history, except those that are hidden.
// onHover receives the index of the point under the pointer, or null. fields, axis and onHover must
// not change.
export function Plot({history, fields, hidden, axis, label, onHover}) {
  const container = useRef();
  const [uPlot, setUPlot] = useState(null);
  const [failed, setFailed] = useState(false);
  const plot = useRef(null);

  useEffect(() => {
    if (!uPlot)
      loadLibrary().then(
        loaded => setUPlot(() => loaded),
        () => setFailed(true),
      );
  }, [history]);

  useEffect(() => {
    if (!uPlot) return;
    const element = container.current;
    const noData = [[], ...fields.map(() => [])];
    const created = new uPlot(options(element, fields, axis, onHover), noData, element);
    const resizes = new ResizeObserver(() => created.setSize(sizeOf(element)));
    resizes.observe(element);
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    scheme.onchange = () => created.redraw();
    plot.current = created;
    return () => {
      scheme.onchange = null;
      resizes.disconnect();
      created.destroy();
    };
  }, [uPlot]);

  useEffect(() => {
    if (!uPlot) return;
    // A hidden line is drawn as one long gap, so that the axis fits the other lines.
    const times = history?.times ?? [];
    const values = field =>
      !history || hidden.includes(field) ? times.map(() => null) : history[field];
    plot.current.setData([times, ...drawingOrder(fields).map(values)]);
  }, [uPlot, history, hidden]);

  return html`
    <div class="plot" role="img" aria-label=${label} ref=${container}>
      ${fields.map(field => html`<span hidden data-line=${field}></span>`)}
      <p hidden=${Boolean(uPlot) || !failed}>The chart could not be loaded.</p>
    </div>
  `;
}
