// What an object's page begins with: figures, images, addresses, and links to related objects.
import { formatAge, formatBytes, formatCount, formatCpu, formatNumber, formatSize, formatTime } from "../lib/format.js"
import { Ago, Status } from "../lib/parts.js"
import { objectLink } from "../lib/router.js"
import { html } from "../vendor/ui.js"
import { describeEnd } from "./containers.js"
import { listKindFacts } from "./kind-facts.js"
import { findPodSpec, groupKind, listContainerStatuses } from "./subject.js"

/** @typedef {import("./subject.js").Subject} Subject */
/** @typedef {import("./family.js").Relative} Relative */

const NEARLY_FULL = 0.9

/** @param {string} name @param {unknown} value @param {unknown} [note] */
const drawFigure = (name, value, note) =>
  html`<div key=${name}><dt>${name}</dt><dd><strong>${value}</strong> ${note && html`<small class="soft">${note}</small>`}</dd></div>`

/** @param {string} name @param {{used: number | null, requested: number, limit: number | null}} amount
 * @param {(value: number) => string} format @param {{isNode: boolean, knowsPods: boolean}} about */
function drawConsumption(name, { used, requested, limit }, format, { isNode, knowsPods }) {
  const request = requested ? `${format(requested)} requested` : "no request"
  const ceiling = limit ? `${format(limit)} ${isNode ? "for pods" : "limit"}` : "no limit"
  const share = used !== null && limit ? used / limit : undefined
  const bar =
    share !== undefined &&
    html`<span class="share ${share > NEARLY_FULL ? "bad" : "good"}"><i style=${{ width: `${Math.min(1, share) * 100}%` }} /></span>`
  const value = used === null ? html`<span class="soft">not measured</span>` : format(used)
  return drawFigure(name, value, html`${bar}${knowsPods && `${request} · `}${ceiling}`)
}

/** @param {any} object @param {any} totals */
function drawReadiness(object, { ready, pods }) {
  const kind = groupKind(object)
  if (kind === "Pod") {
    const names = listLasting(object.spec).map(({ name }) => name)
    const count = listContainerStatuses(object).filter((status) => status.ready && names.includes(status.name)).length
    return drawFigure("Containers ready", `${count} of ${names.length}`)
  }
  if (kind.startsWith("batch/")) return drawFigure("Active pods", formatNumber(pods))
  const wanted = object.spec?.replicas ?? object.status?.desiredNumberScheduled ?? pods
  return drawFigure("Pods ready", `${ready} of ${pods}`, wanted !== pods && `${wanted} wanted`)
}

/** @param {any} object @param {any} [totals] */
function drawTotals(object, totals) {
  const kind = groupKind(object)
  if (kind === "PersistentVolumeClaim" || kind === "PersistentVolume") {
    const size = object.status?.capacity?.storage ?? object.spec?.capacity?.storage
    const request = object.spec?.resources?.requests?.storage
    return drawFigure("Size", size ? formatSize(size) : "no volume", request && `${formatSize(request)} requested`)
  }
  if (!totals?.cpu) return null
  const about = { isNode: kind === "Node", knowsPods: Boolean(totals.choice) }
  const end = totals.last_end
  const lastEnd = end && html`${describeEnd(end)}${Date.parse(end.finishedAt) > 0 && html`, <${Ago} time=${end.finishedAt} />`}`
  return [
    about.knowsPods && [
      drawReadiness(object, totals),
      drawFigure(about.isNode ? "Pod restarts" : "Restarts", formatNumber(totals.restarts), lastEnd),
    ],
    (about.isNode || totals.pods > 0) && [
      drawConsumption("CPU", totals.cpu, formatCpu, about),
      drawConsumption("Memory", totals.memory, formatBytes, about),
    ],
  ]
}

/** Containers and sidecars. @param {any} spec @returns {any[]} */
const listLasting = ({ containers, initContainers }) => [
  ...(containers ?? []),
  ...(initContainers ?? []).filter((/** @type {any} */ { restartPolicy }) => restartPolicy === "Always"),
]

/** The images of a workload's template, and others that its pods have, as during a rollout. @param {any} object @param {any} [totals] */
function drawImages(object, totals) {
  const spec = findPodSpec(object)
  if (!spec || groupKind(object) === "Pod") return []
  const counts = new Map(Object.entries(totals?.images ?? {}))
  const wanted = new Set(listLasting(spec).map(({ image }) => image))
  const all = [...new Set([...wanted, ...counts.keys()])]
  /** @param {string} image */
  const explain = (image) => `in ${formatCount(counts.get(image) ?? 0, "pod")}${wanted.has(image) ? "" : ", not in the template"}`
  return all.map(
    (image) => html`<code>${image}</code> ${all.length > wanted.size && html`<span class="soft">${explain(image)}</span>`}`,
  )
}

/** Links by kind. Pods have their table, and revisions their tab. @param {string} cluster @param {Relative[]} relatives
 * @returns {[string, unknown[]][]} */
function linkRelatives(cluster, relatives) {
  const shown = relatives.filter(({ kind, column }) => column && kind !== "Pod" && (kind !== "ReplicaSet" || column < 0))
  /** @param {Relative} relative */
  const draw = ({ resource, name, namespace, tone, state }) => html`
    ${resource ? html`<a href=${objectLink(cluster, resource, name, namespace)}>${name}</a>` : name}
    ${(tone === "bad" || tone === "warning") && html` <${Status} tone=${tone}>${state}<//>`}`
  const kinds = [...new Set(shown.map(({ kind }) => kind))]
  return kinds.map((kind) => [
    kind.replace("PersistentVolumeClaim", "Claim"),
    shown.filter((each) => each.kind === kind).map(draw),
  ])
}

/** @param {{subject: Subject, totals?: any, relatives?: Relative[]}} props */
export function KeyFacts({ subject, totals, relatives = [] }) {
  const { cluster, object, state, tone } = subject
  const created = object.metadata.creationTimestamp
  const own = Object.entries({ Image: drawImages(object, totals), ...listKindFacts(subject) })
  const facts = [...own, ...linkRelatives(cluster, relatives)]
    .map(([name, value]) => ({ name, values: [value].flat().filter(Boolean) }))
    .filter(({ values }) => values.length)
  return html`<section class="card wide key-facts" aria-label="At a glance">
    <dl class="key-figures">
      ${state && drawFigure("State", html`<${Status} tone=${tone}>${state}<//>`)}
      ${drawTotals(object, totals)}
      ${created && drawFigure("Age", html`<span title=${formatTime(created)}>${formatAge(created)}</span>`)}
    </dl>
    ${
      facts.length > 0 &&
      html`<dl class="key-list">
        ${facts.map(({ name, values }) => html`<div><dt>${name}</dt>${values.map((value) => html`<dd>${value}</dd>`)}</div>`)}
      </dl>`
    }
    ${totals?.left_out && html`<p class="soft">${totals.left_out}</p>`}
  </section>`
}
