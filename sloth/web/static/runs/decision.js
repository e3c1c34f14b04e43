// What waits for a person: a plan, or a question of the command line.
import { useTypedName } from "../changes/typed-name.js"
import { PullRequestButton } from "../git/pull-request.js"
import { Failure, path, request, useAction } from "../lib/api.js"
import { Failed } from "../lib/parts.js"
import { navigate } from "../lib/router.js"
import { html, useState } from "../vendor/ui.js"

/** @typedef {import("./follow.js").Run} Run */

/** Sign and tone of each action. @type {Record<string, [string, string]>} */
const MARKS = {
  create: ["+", "good"],
  import: ["+", "good"],
  run: ["»", "neutral"],
  replace: ["±", "bad"],
  recreate: ["±", "bad"],
  delete: ["−", "bad"],
  blocks: ["✗", "bad"],
  warns: ["!", "warning"],
  unknown: ["?", "warning"],
}
const IN_FILES = ["up", "nodes-add", "addons-install"] // the verbs that a change of the spec can stand for
const LOSS_CODES = ["volumes/would-be-lost", "addons/data-loss"]
const DESTRUCTIVE = ["nodes-remove", "nodes-replace", "addons-remove"]

/** @param {Run} run */
const isRefusedForLoss = (run) => run.errors.some(({ code }) => LOSS_CODES.includes(code))

/** Whether the command's own question would follow a yes to its losses. @param {Run} run */
export const hidesQuestion = (run) =>
  run.state === "asking" && DESTRUCTIVE.includes(run.verb) && isRefusedForLoss(run) && !run.asks_with_losses

/** @param {{action: string, what: string, on: string, detail: string}} row */
function drawRow({ action, what, on, detail }) {
  const [sign, tone] = MARKS[action] ?? ["~", "warning"]
  return html`<li class=${action ? tone : "part"}>
    ${action ? html`<b role="img" aria-label=${action}>${sign}</b>` : html`<b />`}
    <span>${what} ${on && html`<span class="badge neutral">${on}</span>`} ${detail && html`<span class="soft">${detail}</span>`}</span>
  </li>`
}

/** @param {{plan: any}} props */
function Plan({ plan }) {
  const [steps, setSteps] = useState(false)
  /** @type {[string, any[]][]} */
  const sections = Object.entries(plan.sections)
  return html`<p><strong>${plan.summary}</strong></p>
    ${plan.price && html`<p>New machines cost <strong>${plan.price} a month</strong>, without tax, volumes, addresses and traffic.</p>`}
    ${
      sections.length > 0 &&
      html`<div class="plan-rows" tabindex="0" role="region" aria-label="Plan">
        ${sections.map(([title, rows]) => html`<h3>${title}</h3><ul>${rows.filter((row) => steps || row.action).map(drawRow)}</ul>`)}
      </div>`
    }
    ${
      sections.some(([, rows]) => rows.some((row) => !row.action)) &&
      html`<label class="run-check writes"><input type="checkbox" checked=${steps} onChange=${() => setSteps(!steps)} />Show details</label>`
    }`
}

/** @param {{problem: import("../lib/api.js").Problem}} props */
function Question({ problem: { code, summary, detail = "" } }) {
  const text = code === "usage/no-terminal" ? detail : `${summary[0].toUpperCase()}${summary.slice(1)}:\n${detail}`
  return html`<div class="notice warning"><p class="run-question">${text.replace(/^ +/gm, "• ")}</p></div>`
}

/** A run that is `planned` or `asking`, with the button that confirms it; `children` are further buttons.
 * @param {{run: Run, onConfirmed?: () => void, children?: unknown}} props */
export function Decision({ run, onConfirmed, children }) {
  const loses = run.plan?.loses_volumes || isRefusedForLoss(run) || run.asks_with_losses
  const { isConfirmed, nameField } = useTypedName(loses ? run.cluster : "", run.id)
  const confirm = useAction(async () => {
    const next = await request("POST", path`/runs/${run.id}/confirm`, { body: { lose_volumes: loses && isConfirmed } })
    onConfirmed?.()
    navigate(path`/runs/${next.id}`)
  })
  const deletes = Object.values(run.plan?.sections ?? {}).some((rows) =>
    rows.some((/** @type {any} */ { action }) => ["delete", "replace", "recreate"].includes(action)),
  )
  const danger = loses || deletes || DESTRUCTIVE.includes(run.verb) || run.request.replace?.length
  const open = !run.next && (run.plan?.can_apply ?? true)
  const confirmable = open && !run.needs_pull_request
  return html`${run.plan ? html`<${Plan} plan=${run.plan} />` : run.errors.map((problem) => html`<${Question} problem=${problem} />`)}
    ${run.notes.map((note) => html`<p class="soft run-note">${note}</p>`)}
    ${confirmable && nameField}
    <${Failed} failure=${confirm.failure} />
    <div class="actions">
      ${children}
      ${open && IN_FILES.includes(run.verb) && html`<${PullRequestButton} key=${run.id} cluster=${run.cluster} of=${path`/runs/${run.id}`} />`}
      ${
        confirmable &&
        html`<button type="button" class="primary writes ${danger ? "danger" : ""}" disabled=${confirm.busy || !isConfirmed}
          onClick=${() => confirm.run()}>${run.title.length > 40 ? "Confirm" : run.title}</button>`
      }
    </div>`
}

/** @param {Run} run */
export const awaitsPerson = (run) => run.state === "planned" || run.state === "asking"

/** A run's errors. @param {{run: Run}} props */
export const Errors = ({ run }) => run.errors.length > 0 && html`<${Failed} failure=${new Failure(run.errors)} />`
