// A plan of the assistant: what it would do, and the only buttons that carry it out or forget it.
import { useTypedName } from "../changes/typed-name.js"
import { PullRequestButton } from "../git/pull-request.js"
import { path, request, useAction, useApi } from "../lib/api.js"
import { Failed, loadStyle, markCode } from "../lib/parts.js"
import { READ_ONLY } from "../lib/rights.js"
import { OnCluster } from "../objects/ask.js"
import { html, useId, useState } from "../vendor/ui.js"

await loadStyle("styles/assistant.css")

/** @typedef {{digest: string, cluster: string, title: string, lines: string[], risks: string[], price: string, begun: boolean,
 *   confirm: string}} Plan */
/** @typedef {{text: string, healthy?: boolean | null, run?: string}} Decision */

const WAIT = 60 // seconds until a change must be healthy
const ENDED = ["assistant/stale-plan", "assistant/no-plan", "kube/plan-stale"]
/** @type {Record<string, string>} */
const ELSEWHERE = {
  "assistant/no-plan": "This plan was approved or rejected elsewhere, or has expired.",
  "assistant/plan-at-work": "This plan was approved, and is being carried out.",
}

/** `cluster` is an id. `children` are more buttons. @param {{cluster: string, plan: Plan, children?: unknown}} props */
export function PlanCard({ cluster, plan, children }) {
  const id = useId()
  const [decision, setDecision] = useState(/** @type {Decision | null} */ (null))
  const [approving, setApproving] = useState(false)
  const { isConfirmed, nameField } = useTypedName(plan.confirm, plan.digest)
  const address = path`/clusters/${cluster}/proposals/${plan.digest}`
  const { run, busy, failure } = useAction(async (/** @type {boolean} */ yes) => {
    setApproving(yes)
    document.getElementById(id)?.focus() // the button is about to go
    if (yes) return setDecision(await request("POST", `${address}/approve`, { query: { wait: WAIT } }))
    await request("DELETE", address)
    setDecision({ text: "Rejected." })
  })
  const isUndecided = !decision && !ENDED.includes(failure?.problems[0].code ?? "")
  // The plan may also be decided on another card, in another tab or in a terminal.
  const elsewhere = ELSEWHERE[useApi(isUndecided && !busy ? address : null, { every: 5 }).failure?.problems[0].code ?? ""]
  const open = isUndecided && !elsewhere
  const tone = decision?.healthy ? "good" : decision?.healthy === false ? "bad" : "neutral"
  return html`<article class="card plan-card" aria-labelledby=${id}>
    <header>
      <strong id=${id} tabindex="-1">${plan.title}</strong>
      <code class="badge neutral" title=${plan.digest}>${plan.digest.slice(0, 4)}</code>
    </header>
    <${OnCluster} name=${plan.cluster} />
    ${plan.risks.length > 0 && html`<ul class="notice ${plan.confirm ? "bad" : "warning"}" aria-label="Risks">${plan.risks.map((risk) => html`<li>${markCode(risk)}</li>`)}</ul>`}
    <ul class="plan-lines">${plan.lines.map((line) => html`<li>${markCode(line)}</li>`)}</ul>
    ${plan.price && html`<p><strong>Price:</strong> ${plan.price}</p>`}
    ${open && nameField}
    <${Failed} failure=${failure} />
    <p role="status" class=${decision ? `status ${tone}` : "soft"}>
      ${decision ? decision.text : busy && approving ? "Carrying it out, and waiting until it is healthy…" : elsewhere}
      ${decision?.run && html`${" "}<a href=${path`/runs/${decision.run}`}>Watch it</a>`}
    </p>
    ${
      open &&
      html`<div class="actions writes">
        <button type="button" class=${plan.risks.length ? "danger" : "primary"} disabled=${busy || !isConfirmed} onClick=${() => run(true)}>${plan.begun ? "Continue" : "Approve"}</button>
        <button type="button" disabled=${busy} onClick=${() => run(false)}>Reject</button>
        <${PullRequestButton} cluster=${cluster} of=${path`/proposals/${plan.digest}`} disabled=${busy} />
        ${children}
      </div>`
    }
    ${READ_ONLY && html`<p class="soft">This server is read-only, so the plan cannot be approved here.</p>`}
  </article>`
}
