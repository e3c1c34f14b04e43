// An object's relatives as a picture: links in columns, with lines behind them. Screen readers hear each line as words.
import { Loaded } from "../lib/parts.js"
import { objectLink } from "../lib/router.js"
import { html } from "../vendor/ui.js"

/** @typedef {{id: string, kind: string, resource: string, namespace: string, name: string, tone: string, state: string, column: number}} Relative */
/** @typedef {{source: string, verb: string, target: string}} Relation */
/** @typedef {{relatives: Relative[], relations: Relation[], left_out: string[]}} Family */

const [WIDTH, HEIGHT, ACROSS, DOWN] = [14.5, 3.5, 16.8, 4.1] // rem
// Generated names differ at their end: of a long one, only so many letters are shown.
const [LONG, ENDING] = [22, 16]

/** Each box beside the one that leads to it, or below the last of its column. @param {Family} family */
function arrange({ relatives, relations }) {
  const first = Math.min(...relatives.map(({ column }) => column))
  /** @type {Map<string, {x: number, y: number}>} */
  const places = new Map()
  /** @type {Record<number, number>} */
  const free = {}
  const sorted = relatives.toSorted((one, other) => one.column - other.column)
  for (const { id, column } of sorted) {
    const parent = places.get(relations.find(({ source, target }) => target === id && places.has(source))?.source ?? "")
    const y = Math.max(free[column] ?? 0, parent?.y ?? 0)
    places.set(id, { x: (column - first) * ACROSS, y })
    free[column] = y + DOWN
  }
  const all = [...places.values()]
  return {
    sorted,
    places,
    width: Math.max(...all.map(({ x }) => x)) + WIDTH,
    height: Math.max(...all.map(({ y }) => y)) + HEIGHT,
  }
}

/** @param {{cluster: string, family: Family}} props */
function Picture({ cluster, family }) {
  const { sorted, places, width, height } = arrange(family)
  const names = new Map(sorted.map(({ id, kind, name }) => [id, `${kind} ${name}`]))
  /** @param {Relation} relation */
  function line({ source, verb, target }) {
    const [from, to] = [places.get(source), places.get(target)]
    if (!from || !to) return null
    const [x1, y1, x2, y2] = [from.x + WIDTH, from.y + HEIGHT / 2, to.x, to.y + HEIGHT / 2]
    const middle = (x1 + x2) / 2
    return html`<path class=${verb === "owns" ? "" : "loose"} d=${`M${x1} ${y1}C${middle} ${y1} ${middle} ${y2} ${x2} ${y2}`} />`
  }
  /** @param {Relative} relative */
  function box({ id, kind, resource, namespace, name, tone, state, column }) {
    const { x, y } = places.get(id) ?? { x: 0, y: 0 }
    const said = family.relations.filter(({ source }) => source === id).map(({ verb, target }) => `${verb} ${names.get(target)}`)
    const hidden = ["Pod", "ReplicaSet", "Job"].includes(kind) && name.length > LONG ? name.length - ENDING : 0
    const label =
      hidden > 0
        ? html`<span class="unseen">${name}</span><span aria-hidden="true">…${name.slice(hidden)}</span>`
        : html`<span>${name}</span>`
    const content = html`<small>${kind} ${state && html`<span class="status ${tone}">${state}</span>`}</small> ${label}`
    return html`<li key=${id} title=${`${kind} ${name} ${state}`} style=${{ left: `${x}rem`, top: `${y}rem`, width: `${WIDTH}rem`, height: `${HEIGHT}rem` }}>
      ${
        resource && column
          ? html`<a class="box" href=${objectLink(cluster, resource, name, namespace)}>${content}</a>`
          : html`<div class="box ${column ? "missing" : "own"}">${content}</div>`
      }
      ${said.length > 0 && html`<span class="unseen">${said.join(", ")}</span>`}
    </li>`
  }
  return html`<div class="scroll" tabindex="0" role="group" aria-label="Picture of the related objects">
      <div class="family" style=${{ width: `${width}rem`, height: `${height}rem` }}>
        <svg viewBox=${`0 0 ${width} ${height}`} aria-hidden="true">${family.relations.map(line)}</svg>
        <ul>${sorted.map(box)}</ul>
      </div>
    </div>
    <p class="soft legend" aria-hidden="true"><i></i> owns <i class="loose"></i> selects or uses</p>`
}

/** @param {{cluster: string, from: ReturnType<typeof import("../lib/api.js").useApi>}} props */
export function Relatives({ cluster, from }) {
  return html`<${Loaded} from=${from}>
    ${(/** @type {Family} */ family) => html`
      ${family.relations.length ? html`<${Picture} cluster=${cluster} family=${family} />` : html`<p class="soft">None were found.</p>`}
      ${family.left_out.map((text) => html`<p class="soft">${text}</p>`)}`}
  <//>`
}
