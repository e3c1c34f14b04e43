// The first tab of an application: what is wrong, its traffic, and its parts.
import { loadStyle, Status } from "../lib/parts.js"
import { useRights } from "../lib/rights.js"
import { objectLink } from "../lib/router.js"
import { Causes } from "../objects/state.js"
import { Faults } from "../overview/verdict.js"
import { RunButton } from "../runs/start.js"
import { html } from "../vendor/ui.js"
import { Graphs } from "./graphs.js"

await loadStyle("styles/overview.css")

/** @typedef {import("./view.js").Part} Part */

/** @type {Record<string, string>} */
const ROLES = { web: "Site", worker: "Worker", job: "Job", database: "Database" }

/** Without a fault in the verdict, the user gets the diagnosis that their own rights allow.
 * @param {import("./view.js").View} view */
function Findings({ cluster, application: { verdict, no_verdict: reason }, subject, causes }) {
  if (!verdict?.faults.length) return subject && (verdict || reason) && html`<${Causes} subject=${subject} causes=${causes} />`
  return html`<section class="card problems ${verdict.severity === "critical" ? "bad" : "warning"}" aria-label="Findings">
    <${Faults} cluster=${cluster.id} verdict=${verdict} />
  </section>`
}

/** @param {import("./view.js").View} view */
export function Overview(view) {
  const { cluster, application, mayChange } = view
  const { name, namespace, parts } = application
  const unread = application.unread.filter((/** @type {string} */ kind) => kind !== "versions")
  const mayRemove = useRights(cluster.id)("create", "addons") && mayChange && cluster.source === "record"
  /** @param {Part} part */
  const drawPart = (part) => html`<tr>
    <th scope="row"><a href=${objectLink(cluster.id, part.resource, part.name, namespace)}>${part.name}</a></th>
    <td data-title="Role">${ROLES[part.role]}</td>
    <td data-title="State"><${Status} tone=${part.tone}>${part.state}<//></td>
    <td data-title="Image"><code>${part.image}</code></td>
  </tr>`
  return html`<${Findings} ...${view} />
    ${view.subject && html`<${Graphs} ...${view} />`}
    <section class="card" aria-label="Parts">
      <h2>Parts</h2>
      <table class="stacked">
        <thead><tr>${["Name", "Role", "State", "Image"].map((title) => html`<th>${title}</th>`)}</tr></thead>
        <tbody>${parts.map(drawPart)}</tbody>
      </table>
      ${unread.length > 0 && html`<p class="soft">You may not list: ${unread.join(", ")}.</p>`}
    </section>
    ${mayRemove && (parts.length > 0 || application.verdict) && html`<div><${RunButton} class="danger" cluster=${cluster.id} verb="addons-remove" values=${{ name }}>Remove the application…<//></div>`}`
}
