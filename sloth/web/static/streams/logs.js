// The logs of a pod, or of all pods of a workload, with the choice of container, time and filter.
import { withQuery } from "../lib/api.js"
import { formatNumber } from "../lib/format.js"
import { loadStyle } from "../lib/parts.js"
import { useSettled } from "../objects/settled.js"
import { findMainContainer, findPodSpec, groupKind } from "../objects/subject.js"
import { html, useState } from "../vendor/ui.js"
import { Lines, SEARCHED } from "./log-lines.js"

await loadStyle("styles/logs.css")

/** @typedef {Record<string, string>} Settings */

const [FEW, MANY] = [2000, 10_000] // lines
const RANGES = [
  ["", "Any time"],
  ["300", "Last 5 minutes"],
  ["3600", "Last hour"],
  ["86400", "Last 24 hours"],
  ["between", "Between…"],
]

/** RFC 3339, so that a link means the same in every time zone; empty for what is no time. @param {string} [time] */
const toUniversal = (time = "") => (Date.parse(time) > 0 ? new Date(time).toISOString() : "")

/** @param {{label: string, value: string, onChange: (time: string) => void}} props */
function TimeField({ label, value, onChange }) {
  const [first] = useState(() => {
    const time = new Date(value)
    return value && new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
  })
  return html`<label class="check">${label}<input type="datetime-local" step="1" defaultValue=${first}
    onChange=${(/** @type {any} */ { target }) => onChange(toUniversal(target.value))} /></label>`
}

/** @param {Settings} settings */
function readRange({ since, start, end }) {
  if (since === "between") return { start: toUniversal(start) || null, end: toUniversal(end) || null }
  return { since: Number.parseInt(since, 10) || null }
}

/** `causes` say why the object is not healthy; their container is shown first. With `processes`, the names of an
 * application's parts, the reader chooses a part instead of a container.
 * @param {{subject: import("../objects/subject.js").Subject, causes: {container?: string}[], settings: Settings,
 *   processes?: string[], onChange: (changes: Settings) => void, children?: unknown}} props */
export function Logs({ subject, causes, settings, processes, onChange, children }) {
  const { cluster, resource, name, namespace, address, object } = subject
  const spec = findPodSpec(object)
  const main = findMainContainer(object)
  const [sick] = useState(causes.find((cause) => cause.container)?.container) // once: the log must not change under the reader
  const container = settings.container || sick || ""
  const declared = ["containers", "initContainers", "ephemeralContainers"].flatMap((kind) => spec?.[kind] ?? [])
  const names = new Set([main, ...declared.map((each) => each.name), sick ?? main, container || main, "*"])
  const filter = useSettled(settings.filter ?? "")
  const range = readRange(settings)
  const [previous, follow, raw] = [settings.previous === "true", settings.follow !== "false", settings.raw === "true"]
  const isPast = previous || Boolean(range.end)
  const kept = settings.more ? MANY : FEW
  const process = processes ? settings.process || "*" : ""
  const chosen = { namespace, container, process, previous, filter, ...range }
  const tail = filter ? SEARCHED : kept
  const message = { open: "logs", cluster, kind: resource, name, ...chosen, colours: true, follow: follow && !isPast, tail }
  const isPod = groupKind(object) === "Pod"
  /** @param {string} key */
  const set =
    (key) =>
    (/** @type {any} */ { target }) =>
      onChange({ [key]: target.value })
  const source = processes
    ? html`<select aria-label="Part" value=${process} onChange=${set("process")}>
        <option value="*">All parts</option>${processes.map((each) => html`<option>${each}</option>`)}
      </select>`
    : html`<select aria-label="Container" value=${container || main} onChange=${set("container")}>
        ${[...names].map((each) => html`<option value=${each}>${each === "*" ? "All containers" : each || "Default container"}</option>`)}
      </select>`
  return html`<section class="fill stack logs" aria-label="Logs">
    <div class="actions">
      ${source}
      <select aria-label="Time" value=${settings.since ?? ""} onChange=${set("since")}>
        ${RANGES.map(([value, title]) => html`<option value=${value}>${title}</option>`)}
      </select>
      ${
        settings.since === "between" &&
        html`<${TimeField} label="From" value=${range.start ?? ""} onChange=${(/** @type {string} */ start) => onChange({ start })} />
          <${TimeField} label="Until" value=${range.end ?? ""} onChange=${(/** @type {string} */ end) => onChange({ end })} />`
      }
      <input type="search" aria-label="Filter lines" placeholder="Filter lines" value=${settings.filter ?? ""} onInput=${set("filter")} />
      <label class="check"><input type="checkbox" checked=${follow && !isPast} disabled=${isPast} onChange=${() => onChange({ follow: follow ? "false" : "" })} />Follow</label>
      <label class="check"><input type="checkbox" checked=${previous} onChange=${() => onChange({ previous: previous ? "" : "true" })} />Previous run</label>
      <label class="check"><input type="checkbox" checked=${raw} onChange=${() => onChange({ raw: raw ? "" : "true" })} />Raw JSON</label>
      <a class="button" download href=${withQuery(`/api${address}/logs`, { ...chosen, download: true })}>Download</a>
      ${children}
    </div>
    <${Lines} key=${JSON.stringify([message, raw, kept])} ...${{ message, raw, kept }} prefix=${processes ? "" : name + (isPod ? "/" : "-")} several=${!isPod || container === "*"}>
      ${kept < MANY && html`<button type="button" onClick=${() => onChange({ more: "true" })}>Show ${formatNumber(MANY)}</button>`}
    <//>
  </section>`
}
