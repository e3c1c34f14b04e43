// The backups and recoverable times of an application, and the restore of either.
import { Failure, path, request, useApi } from "../lib/api.js"
import { formatTime } from "../lib/format.js"
import { Ago, Empty, Loaded, loadStyle, Status } from "../lib/parts.js"
import { useRights } from "../lib/rights.js"
import { Ask } from "../objects/ask.js"
import { html } from "../vendor/ui.js"

await loadStyle("styles/application-forms.css")

/** @typedef {{name: string, taken: string, claims: string[], problem: string, superseded: boolean}} Backup */
/** @typedef {{claim: string, start: string, end: string}} Range */
/** @typedef {import("./view.js").View} View */

/** @param {string} claim */
const dropNamespace = (claim) => claim.slice(claim.indexOf("/") + 1)

/** The time as an input of the type `datetime-local` takes it, in the browser's zone. @param {string} time */
function writeLocalTime(time) {
  const date = new Date(time)
  return new Date(date.getTime() - date.getTimezoneOffset() * 60000).toISOString().slice(0, 19)
}

/** The time in UTC. When the clocks go back, an hour occurs twice: take the second if the range has it, unlike `Date`.
 * @param {string} text @param {string} end */
function readLocalTime(text, end) {
  const typed = new Date(text)
  const besideEnd = new Date(Date.parse(`${text}Z`) + new Date(end).getTimezoneOffset() * 60000)
  const isSecond = besideEnd <= new Date(end) && writeLocalTime(besideEnd.toISOString()).startsWith(text)
  return `${(isSecond ? besideEnd : typed).toISOString().slice(0, 19)}Z`
}

/** @param {{view: View, label: string, read: (form: FormData) => object, children: unknown}} props */
function Restore({ view: { cluster, application, address }, label, read, children }) {
  const { name, namespace } = application
  const plan = (/** @type {FormData} */ form) =>
    request("POST", `${address}/restores`, { query: { namespace }, body: read(form) })
  return html`<${Ask} cluster=${cluster.id} title=${`Restore the data of ${name}`} verb="Restore" danger isSlow ...${{ label, plan }}>${children}<//>`
}

/** @param {{view: View, range: Range}} props */
function RestoreTime({ view, range: { claim, start, end } }) {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone
  /** @param {FormData} form */
  const read = (form) => ({ claims: [claim], at: readLocalTime(String(form.get("at")), end) })
  return html`<${Restore} view=${view} label="Restore to a time…" read=${read}>
    <label class="field">Time (${zone})
      <input type="datetime-local" name="at" step="1" required min=${writeLocalTime(start)} max=${writeLocalTime(end)}
        defaultValue=${writeLocalTime(end)} />
      <small>From ${formatTime(start)} to ${formatTime(end)}. Only the database is restored, and files stay as they are.</small>
    </label>
  <//>`
}

/** A shared database is restored only on request. @param {{view: View, backup: Backup}} props */
function RestoreBackup({ view, backup: { name, taken, claims } }) {
  const isOwn = (/** @type {string} */ claim) => view.application.claims.includes(claim)
  /** @param {FormData} form */
  function read(form) {
    if (form.has("claim")) return { claims: form.getAll("claim"), backup: name }
    throw new Failure([{ code: "web/invalid-request", summary: "no volume is selected", hint: "select the volumes to restore" }])
  }
  return html`<${Restore} view=${view} label="Restore…" read=${read}>
    <p>From the backup of ${formatTime(taken)}:</p>
    <div class="actions claims">${claims.map(
      (claim) => html`<label class="check">
        <input type="checkbox" name="claim" value=${claim} defaultChecked=${isOwn(claim) || claims.length === 1} />
        ${dropNamespace(claim)}${!isOwn(claim) && " (shared)"}
      </label>`,
    )}</div>
  <//>`
}

/** @param {{view: View, backups: Backup[], ranges: Range[], mayRestore: boolean}} props */
function Lists({ view, backups, ranges, mayRestore }) {
  const { claims, shared_claims: shared } = view.application
  const unsaved = [...claims, ...shared].filter(
    (claim) => !backups.some((each) => !each.superseded && each.claims.includes(claim)),
  )
  /** @param {Range} range */
  const drawRange = (range) => html`<li key=${range.start}>
    <span><code>${dropNamespace(range.claim)}</code> from ${formatTime(range.start)} to ${formatTime(range.end)}</span>
    ${mayRestore && html`<${RestoreTime} view=${view} range=${range} />`}
  </li>`
  /** @param {Backup} backup */
  const drawBackup = (backup) => html`<li key=${backup.name}>
    <div>
      <p>${formatTime(backup.taken)} <span class="soft">· <${Ago} time=${backup.taken} /></span></p>
      <p class="soft">${[backup.name, ...backup.claims.map(dropNamespace)].join(" · ")}</p>
      ${backup.problem && html`<p><${Status} tone="bad">${backup.problem}<//></p>`}
      ${backup.superseded && html`<p><${Status} tone="warning">A former node or a replaced key made this backup<//></p>`}
    </div>
    ${mayRestore && backup.claims.length > 0 && html`<${RestoreBackup} view=${view} backup=${backup} />`}
  </li>`
  return html`${
    ranges.length > 0 &&
    html`<section class="card restorable" aria-label="Recoverable times">
      <h2>Recoverable times</h2>
      <ul>${ranges.toReversed().map(drawRange)}</ul>
    </section>`
  }
    <section class="card restorable" aria-label="Backups">
      <h2>Backups</h2>
      ${unsaved.map((claim) => html`<p><${Status} tone="bad">${dropNamespace(claim)} is in no backup<//></p>`)}
      ${backups.length > 0 && html`<ul>${backups.map(drawBackup)}</ul>`}
      <p><a href=${path`/clusters/${view.cluster.id}/backups`}>Create or verify a backup</a></p>
    </section>`
}

/** @param {View} view */
export function Data(view) {
  const { name, namespace, claims, shared_claims: shared, unread } = view.application
  const hasData = claims.length + shared.length > 0
  const may = useRights(view.cluster.id)
  const data = useApi(hasData ? `${view.address}/data` : null, { query: { namespace }, every: 60 })
  if (unread.includes("persistentvolumeclaims")) return html`<${Empty} title="You may not list the PVCs of ${namespace}" />`
  if (!hasData) return html`<${Empty} title="No data">${name} has no volume and no database.<//>`
  const mayRestore = view.mayChange && !view.me.demo && may("create", "recoveries")
  return html`<${Loaded} from=${data}>${(/** @type {any} */ lists) => html`<${Lists} view=${view} mayRestore=${mayRestore} ...${lists} />`}<//>`
}
