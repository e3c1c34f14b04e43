// Draws lines over time. Every chart of the page is one of these.
import { loadStyle } from "../lib/parts.js"
import { useWidth } from "../overview/width.js"
import { uPlot } from "../vendor/chart.js"
import { html, useEffect, useRef } from "../vendor/ui.js"
import { FORMATS, labelTicks } from "./units.js"

await Promise.all([loadStyle("vendor/chart.css"), loadStyle("styles/graphs.css")])

/** @typedef {{values: (number | null)[], colour: string, dash?: number[], width?: number, filled?: boolean, dots?: boolean}} Stroke */
/** @typedef {{start: number, end: number, text: string}} Gap */
/** @typedef {{at: number, kind: "rollout" | "restart", text: string}} Mark */
/**
 * @typedef {object} Drawing
 * @property {string} label
 * @property {string} unit
 * @property {number[]} times Unix seconds
 * @property {Stroke[]} lines their colours are names of CSS variables
 * @property {[number, number]} [band] the upper and the lower line of a filled range
 * @property {Gap[]} [gaps]
 * @property {Mark[]} [marks]
 * @property {(index: number | null) => void} [onPoint]
 */

const HEIGHT = 130
const DAY = 86400
const SHORTEST = 60 // seconds that the axis spans
/** @type {Record<string, number[]>} */
const STEPS = {
  bytes: Array.from({ length: 56 }, (_, power) => 2 ** power),
  count: Array.from({ length: 12 }, (_, power) => [1, 2, 5].map((digit) => digit * 10 ** power)).flat(),
}

/** A canvas knows no CSS variables. @param {HTMLElement} box @param {string} variable @param {number} [percent] */
function resolveColour(box, variable, percent = 100) {
  box.style.outlineColor = `color-mix(in srgb, var(${variable}) ${percent}%, transparent)`
  return getComputedStyle(box).outlineColor
}

/** @param {number[]} times @param {number} step seconds between two of them */
function labelTimes(times, step) {
  const isLong = times[times.length - 1] - times[0] > DAY
  /** @type {Intl.DateTimeFormatOptions} */
  const clock = isLong ? { weekday: "short", hour: "2-digit", minute: "2-digit" } : { timeStyle: step < 60 ? "medium" : "short" }
  const format = new Intl.DateTimeFormat("en-GB", step >= DAY ? { day: "numeric", month: "short" } : clock)
  return times.map((time) => format.format(time * 1000))
}

/** The pixels between two labels of time. Those without seconds or days are short.
 * @param {uPlot} _plot @param {number} _axis @param {number} start @param {number} end */
const chooseSpace = (_plot, _axis, start, end) => (end - start >= 3600 && end - start <= DAY ? 50 : 65)

/** The width that an axis needs for its labels. @param {string[] | null} labels @param {string} font */
function measureAxis(labels, font) {
  const ruler = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"))
  ruler.font = font
  return Math.ceil(Math.max(40, ...(labels ?? []).map((label) => ruler.measureText(label).width))) + 10
}

/** Shade the gaps; draw a line for each rollout and a triangle for each restart.
 * @param {uPlot} plot @param {HTMLElement} box @param {Drawing} drawing */
function annotate(plot, box, { times, gaps = [], marks = [] }) {
  const { ctx, bbox } = plot
  const place = (/** @type {number} */ time) => Math.min(plot.valToPos(time, "x", true), bbox.left + bbox.width)
  const [pixel, size] = [devicePixelRatio, 4 * devicePixelRatio]
  const [shade, rollouts, restarts] = [new Path2D(), new Path2D(), new Path2D()]
  for (const { start, end } of gaps) {
    const left = place(times.findLast((time) => time < start) ?? start)
    shade.rect(left, bbox.top, place(times.find((time) => time > end) ?? end) - left, bbox.height)
  }
  for (const { at, kind } of marks) {
    if (kind === "rollout") rollouts.rect(place(at) - pixel, bbox.top, 1.5 * pixel, bbox.height)
    else restarts.addPath(new Path2D(`M${place(at)} ${bbox.top} l${-size} ${-1.75 * size} h${2 * size} z`))
  }
  ctx.save()
  ctx.fillStyle = resolveColour(box, "--soft", 13)
  ctx.fill(shade)
  ctx.fillStyle = resolveColour(box, "--line-3")
  ctx.fill(rollouts)
  ctx.fillStyle = resolveColour(box, "--bad")
  ctx.fill(restarts)
  ctx.restore()
}

/** The values without a neighbour, which no line would show. @param {uPlot} plot @param {number} series */
function findLonely({ data }, series) {
  const values = [...data[series]]
  return values.flatMap((value, at) => (value != null && values[at - 1] == null && values[at + 1] == null ? [at] : []))
}

/** @param {HTMLElement} box @param {{current: Drawing}} latest @returns {import("../vendor/chart.js").uPlot.Options} */
function configure(box, latest) {
  const { unit, lines, band, onPoint } = latest.current
  /** @param {string} variable @param {number} [percent] */
  const paint = (variable, percent) => () => resolveColour(box, variable, percent)
  const font = `11px ${getComputedStyle(box).fontFamily}`
  const axis = { stroke: paint("--soft"), font, ticks: { show: false } }
  return {
    width: box.clientWidth,
    height: HEIGHT,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { show: Boolean(onPoint), y: false, drag: { x: false, y: false }, points: { show: false } },
    hooks: {
      setCursor: [({ cursor }) => latest.current.onPoint?.(cursor.idx ?? null)],
      drawAxes: [(plot) => annotate(plot, box, latest.current)],
    },
    scales: {
      x: { range: ({ data: [times] }) => [Math.min(times[0], times[times.length - 1] - SHORTEST), times[times.length - 1]] },
      y: { range: (_, _least, most) => [0, most * 1.15 || (unit === "bytes" ? 2 ** 30 : 1)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        gap: 9,
        space: chooseSpace,
        grid: { show: false },
        values: (_, times, _axis, _space, step) => labelTimes(times, step),
      },
      {
        ...axis,
        ...(STEPS[unit] && { incrs: STEPS[unit] }),
        size: (_, labels) => measureAxis(labels, font),
        space: 24,
        grid: { stroke: paint("--line"), width: 1 },
        values: (_, values) => labelTicks(values, FORMATS[unit]),
      },
    ],
    series: [
      {},
      ...lines.map(({ colour, dash, width = 1.75, filled, dots }) => ({
        stroke: paint(colour, width ? 100 : 0),
        fill: filled ? paint(colour, 12) : undefined,
        dash,
        width: width || 1,
        points: { show: false, size: 5, fill: paint(colour), filter: dots ? findLonely : undefined },
      })),
    ],
    bands: band ? [{ series: [band[0] + 1, band[1] + 1], fill: paint(lines[band[0]].colour, 22) }] : [],
  }
}

/** @param {Drawing} drawing */
export function Plot(drawing) {
  const { label, unit, times, lines } = drawing
  const { ref, width } = useWidth()
  const plot = useRef(/** @type {uPlot | null} */ (null))
  const latest = useRef(drawing)
  latest.current = drawing
  const shape = JSON.stringify([unit, lines.map(({ values: _, ...style }) => style)])
  useEffect(() => {
    if (!ref.current) return
    const made = new uPlot(configure(ref.current, latest), undefined, ref.current)
    const scheme = matchMedia("(prefers-color-scheme: dark)")
    scheme.onchange = () => made.redraw(false)
    plot.current = made
    return () => {
      scheme.onchange = null
      made.destroy()
    }
  }, [shape])
  useEffect(() => {
    if (width) plot.current?.setSize({ width, height: HEIGHT })
  }, [width])
  useEffect(() => plot.current?.setData([times, ...lines.map(({ values }) => values)]), [times, shape])
  return html`<div class="plot" role="img" aria-label=${label} ref=${ref} />`
}
