// The complete deploys of an application, and the way back to each.
import { Ago, Empty } from "../lib/parts.js"
import { Ask } from "../objects/ask.js"
import { buildQuestion } from "../objects/questions.js"
import { html } from "../vendor/ui.js"
import { chooseApplication } from "./actions.js"
import { drawSoft } from "./facts.js"

/** @param {import("./view.js").View} view */
export function Versions(view) {
  const { versions, version: running, unread } = view.application
  /** @param {{revision: number, version: string, when: string, author: string}} version @param {number} at */
  const drawVersion = ({ revision, version, when, author }, at) => html`<tr>
    <th scope="row"><code>${version}</code> ${at === 0 && version === running && html`<span class="badge good">current</span>`}</th>
    <td data-title="Revision">${revision || drawSoft(unread.includes("versions") ? "unknown" : "none")}</td>
    <td data-title="Deployed">${Date.parse(when) > 0 ? html`<${Ago} time=${when} />` : drawSoft("unknown")}</td>
    <td data-title="By">${author || drawSoft("unknown")}</td>
    <td>${
      at > 0 &&
      revision > 0 &&
      view.mayChange &&
      !view.me.demo &&
      html`<${Ask} ...${buildQuestion("rollback", chooseApplication(view), { to: revision })} label=${`Roll back to revision ${revision}…`} />`
    }</td>
  </tr>`
  if (!versions.length) return html`<${Empty} title="No complete deploy is recorded." />`
  return html`<table class="stacked" aria-label="Versions">
    <thead><tr>
      ${["Version", "Revision", "Deployed", "By"].map((title) => html`<th>${title}</th>`)}<th><span class="unseen">Action</span></th>
    </tr></thead>
    <tbody>${versions.map(drawVersion)}</tbody>
  </table>`
}
