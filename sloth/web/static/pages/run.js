// One run, live.
import { path, request, useAction, useApi } from "../lib/api.js"
import { Ago, Dialog, Failed, Header, Loading, useClock } from "../lib/parts.js"
import { navigate } from "../lib/router.js"
import { Beads, Blockers, describeResult, Notes, Phases, Steps } from "../runs/board.js"
import { awaitsPerson, Decision, Errors } from "../runs/decision.js"
import { formatElapsed, isUnsuccessful, measureRun, RunState, useRun } from "../runs/follow.js"
import { Simulated } from "../runs/list.js"
import { OtherRun } from "../runs/start.js"
import { html, useEffect, useState } from "../vendor/ui.js"

/** @typedef {import("../runs/follow.js").Run} Run */

/** @param {{run: Run}} props */
function StopButton({ run }) {
  const [open, setOpen] = useState(false)
  const stop = useAction(async () => {
    await request("POST", path`/runs/${run.id}/stop`)
    setOpen(false)
  })
  const label = run.stopping ? "Stop at once" : "Stop"
  const effect = run.stopping
    ? "The current steps are cut off, as by a second Ctrl-C. Commands may go on running on the nodes."
    : "The current steps finish and nothing new starts, as after Ctrl-C."
  return html`<button type="button" class="danger writes" onClick=${() => setOpen(true)}>${label}</button>
    ${
      open &&
      html`<${Dialog} title="${label}: ${run.title}" onClose=${() => setOpen(false)}>
        <p>${effect} Nothing is undone, and you can continue the run later.</p>
        <${Failed} failure=${stop.failure} />
        <div class="actions">
          <button type="button" onClick=${() => setOpen(false)}>Cancel</button>
          <button type="button" class="primary danger" disabled=${stop.busy} onClick=${() => stop.run()}>Stop the run</button>
        </div>
      <//>`
    }`
}

/** @param {Run} run */
const canContinue = (run) => isUnsuccessful(run) && !run.next && !run.is_finished

/** Says what has become of the work of a run that did not succeed. @param {{run: Run}} props */
function Sequel({ run }) {
  if (!isUnsuccessful(run) || canContinue(run)) return null
  return html`<div class="notice neutral" role="status"><p>
    ${run.is_finished ? "Nothing is left to continue." : "This run was continued."}${" "}
    ${run.next && html`<a href=${path`/runs/${run.next}`}>Open the run that followed</a>`}
  </p></div>`
}

/** @param {{run: Run}} props */
function Outcome({ run }) {
  if (run.state === "running") return null
  if (awaitsPerson(run)) {
    return html`<section class="card"><h2>${run.plan ? "Plan" : "Question"}</h2>
      <${Decision} run=${run}>${run.next && html`<a href=${path`/runs/${run.next}`}>Open the run that followed</a>`}<//>
    </section>`
  }
  if (run.state === "stopped")
    return html`<div class="notice warning">The run was stopped. What it has done stays${canContinue(run) ? "; Continue does the rest" : ""}.</div>`
  if (run.state === "succeeded") {
    return html`<div class="notice good" role="status"><p>${describeResult(run)}</p></div>
      ${run.warnings.map((text) => html`<div class="notice warning">${text}</div>`)}`
  }
  const locked = run.errors.some(({ code }) => code === "state/locked")
  return html`${locked && html`<${OtherRun} cluster=${run.cluster} />`}<${Errors} run=${run} />`
}

/** @param {import("../pages.js").PageProps & {showCluster: (name: string) => void}} props */
export default function RunPage({ me, params, showCluster }) {
  useClock(1)
  const { run: followed, board, events, now, phase, failure, retry } = useRun(params.run)
  // The feed ends with the run, but somebody may finish its work while this page is open.
  const isOpen = followed && isUnsuccessful(followed) && !followed.is_finished
  const run = useApi(isOpen ? path`/runs/${params.run}` : null, { every: 10 }).data ?? followed
  const resume = useAction(async () => navigate(path`/runs/${(await request("POST", path`/runs/${params.run}/continue`)).id}`))
  useEffect(() => {
    if (run) showCluster(run.cluster)
    if (run?.verb === "up") dispatchEvent(new Event("clusters-changed"))
  }, [run?.state])
  if (!run)
    return html`<${Header} title="Run" />${failure ? html`<${Failed} failure=${failure} retry=${retry} />` : html`<${Loading} />`}`

  const about = html`<${RunState} run=${run} /> · ${formatElapsed(measureRun(run, now))} · ${run.cluster} · started by ${run.by}${" "}
    ${run.ended && html`<${Ago} time=${run.started} />`}`
  const shown = { run, board, now }
  return html`<${Header} title=${run.preview ? `Plan: ${run.title}` : run.title} about=${about}>
      ${run.state === "running" && html`<${StopButton} run=${run} />`}
      ${
        canContinue(run) &&
        html`<button type="button" class="primary writes" disabled=${resume.busy} onClick=${() => resume.run()}>Continue</button>`
      }
    <//>
    ${phase === "connecting" && html`<div class="notice warning" role="status">The server does not respond. The run goes on without it; the next server lists it under Runs.</div>`}
    <${Failed} failure=${failure} retry=${retry} />
    <${Failed} failure=${resume.failure} />
    <${Simulated} me=${me} />
    <${Sequel} run=${run} />
    <${Outcome} run=${run} />
    <${Blockers} ...${shown} />
    ${!awaitsPerson(run) && html`<${Beads} ...${shown} /><${Phases} ...${shown} />`}
    <${Notes} ...${shown} />
    <${Steps} run=${run} events=${events} />
    <p class="soft run-note" hidden=${me.demo}><code>${run.command}</code>${run.exit !== null && ` · exit code ${run.exit}`}</p>`
}
