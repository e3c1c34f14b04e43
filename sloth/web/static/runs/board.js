// A run's progress: what holds it, nodes as beads, phases, and every step.
import { path } from "../lib/api.js"
import { addSubject, formatBytes } from "../lib/format.js"
import { objectLink } from "../lib/router.js"
import { html, useState } from "../vendor/ui.js"
import { formatElapsed } from "./follow.js"
import { RunButton } from "./start.js"

/** @typedef {import("./follow.js").Run} Run */
/** @typedef {{name: string, state: string, changed_in: string, step: string, since: number, waits: Record<string, number>}} Node */
/** @typedef {{node: string, pod: string, why: string, budget: string}} Held */
/** @typedef {{run: Run, board: {nodes: Node[], held: Held[], phases: any[], notes: any[]}, now: number}} Props */

const PATIENT = 15 // seconds after which a wait is named

/** @param {string} cluster @param {Held} held */
function drawHeld(cluster, { node, pod, why, budget }) {
  const [namespace, name] = pod.split("/")
  const link = html`<a href=${objectLink(cluster, "pods", name, namespace)}>${pod}</a>`
  const holder = html`<a href=${objectLink(cluster, "poddisruptionbudgets.policy", budget, namespace)}>${namespace}/${budget}</a>`
  return html`<li>
    <strong>${node}</strong>: ${budget ? html`the disruption budget ${holder} holds the pod ${link}` : html`the pod ${link} is still there`}
    <div class="soft">${why}</div>
  </li>`
}

/** @param {Props} props */
export function Blockers({ run, board, now }) {
  const running = run.state === "running"
  const waits = board.nodes.flatMap(({ name, since, waits }) =>
    Object.entries(running && now - since > PATIENT ? waits : {}).map(
      ([title, limit]) => html`<li><strong>${name}</strong>: ${title}
        <div class="soft">No result for ${formatElapsed(now - since)}. This wait times out after ${formatElapsed(limit)}.</div></li>`,
    ),
  )
  if (run.state === "succeeded" || !(waits.length + board.held.length)) return null
  const budgets = [...new Set(board.held.flatMap(({ pod, budget }) => (budget ? `${pod.split("/")[0]}/${budget}` : [])))]
  const canForce = !running && !run.is_finished && budgets.length > 0 && ["nodes-drain", "nodes-reboot"].includes(run.verb)
  return html`<section class="notice warning run-blockers">
    <h2>${running ? "What it waits for" : "What it waited for"}</h2>
    <ul>${board.held.map((held) => drawHeld(run.cluster, held))}${waits}</ul>
    ${
      canForce &&
      html`<${RunButton} class="danger" cluster=${run.cluster} verb=${run.verb}
        values=${{ nodes: run.request.nodes, force_budgets: budgets }}>Override the budget<//>`
    }
  </section>`
}

/** A run that applies the spec reports the nodes that it has changed, and those that remain. @param {Run} run @param {string} name */
const wasRemoved = ({ result }, name) => result?.kubernetes && result.changed?.includes(name) && !result.nodes.includes(name)

/** @param {Props} props */
export function Beads({ run, board, now }) {
  const running = run.state === "running"
  const current = board.phases.at(-1)?.title
  /** @param {Node} node */
  function judge({ state, changed_in }) {
    if (run.state === "succeeded") return "done"
    // An upgrade reaches each node once; other runs come back to it in later phases.
    if (state === "done") return changed_in === current || changed_in.startsWith("Upgrade ") ? "done" : "idle"
    return state === "working" && !running ? "idle" : state
  }
  /** @param {Node} node */
  function describeRest({ name, changed_in }) {
    if (wasRemoved(run, name)) return "removed"
    if (!changed_in) return "unchanged"
    return run.state === "succeeded" ? "changed" : `last change: ${changed_in}`
  }
  /** @param {Node} node */
  function draw(node) {
    const state = judge(node)
    const held = board.held.some((each) => each.node === node.name)
    return html`<li key=${node.name} class="${state} ${held ? "held" : ""}">
      <span class="bead" role="img" aria-label=${state}>${{ done: "✓", failed: "✗" }[state]}</span>
      <strong>${node.name}</strong>
      <span class="soft">${node.state === "done" || wasRemoved(run, node.name) ? describeRest(node) : node.step}</span>
      ${state === "working" && html`<span>${formatElapsed(now - node.since)}</span>`}
    </li>`
  }
  return board.nodes.length > 0 && html`<ol class="beads" aria-label="Nodes">${board.nodes.map(draw)}</ol>`
}

/** @param {{name: string, detail: string, done: number, total: number}} item */
const drawItem = ({ name, detail, done, total }) => html`<div class="soft">
  ${name} ${detail} ${total > 0 && html`<progress value=${done} max=${total} aria-label=${name} />`}
</div>`

/** @param {Props} props */
export function Phases({ run, board, now }) {
  const last = run.ended ? Date.parse(run.ended) / 1000 : now
  /** @param {any} phase */
  function draw({ title, about, began, ended, items, state: reported }) {
    const cut = run.state === "stopped" ? reported !== "done" : reported === "working" && run.ended
    const state = cut ? "interrupted" : reported
    return html`<li class=${state}>
      <span class="bead" role="img" aria-label=${state}>${{ done: "✓", failed: "✗" }[String(state)]}</span>
      <div>${title} <span class="soft">${about}</span>${state === "working" && items.map(drawItem)}</div>
      <span class="soft">${formatElapsed((ended ?? last) - began)}</span>
    </li>`
  }
  if (!board.phases.length) return !run.ended && html`<p class="run-busy" role="status">Starting…</p>`
  return html`<section class="card"><h2>Phases</h2><ol class="phases">${board.phases.map(draw)}</ol></section>`
}

/** @param {Props} props */
export const Notes = ({ board }) =>
  board.notes.length > 0 &&
  html`<section class="card"><h2>Notes</h2><ul class="run-notes">
    ${board.notes.map(({ kind, node, text }) => html`<li class=${kind === "note" ? "" : "status warning"}>${addSubject(node, text)}</li>`)}
  </ul></section>`

/** @param {{run: Run, events: any[]}} props */
export function Steps({ run, events }) {
  const [open, setOpen] = useState(false)
  const start = Date.parse(run.started) / 1000
  /** @param {any} event */
  const format = ({ at, ok, node, title, changed, detail }) =>
    `${formatElapsed(at - start).padStart(11)}  ${ok ? "✓" : "✗"} ${node}: ${title}${changed ? " (changed)" : ""}${detail && `\n${detail}`}`
  const steps = open ? events.filter(({ kind }) => kind === "step-finished") : []
  return html`<details class="run-steps" onToggle=${(/** @type {any} */ { target }) => setOpen(target.open)}>
    <summary>Latest steps</summary>
    <pre tabindex="0" role="region" aria-label="Latest steps">${steps.map(format).join("\n") || "No step has finished."}</pre>
    <a href="/api/runs/${run.id}/lines?limit=5000" target="_blank">All events as JSON</a>
  </details>`
}

/** What a successful run reports, in a sentence. @param {Run} run */
export function describeResult({ verb, request, result, cluster }) {
  /** @param {string} page @param {string} words */
  const link = (page, words) => html` <a href="/clusters/${cluster}${page}">${words}</a>`
  if (verb === "backup" || verb === "backup-volumes") {
    /** @type {{size: number}[]} */
    const copies = result.volumes ?? []
    const size = copies.reduce((sum, copy) => sum + copy.size, Number(result.archive_size))
    return [`${result.name} is stored: ${formatBytes(size)}.`, link("/backups", "Show backups")]
  }
  if (verb === "backup-verify") return [`${result.name} can be restored.`, link("/backups", "Show backups")]
  if (verb === "upgrade") return [`All nodes run ${result.to}.`, link("/upgrade", "Show the version")]
  if (verb === "recover")
    return [result.found.length ? "All problems are repaired." : "No problems found.", link("", "Open the overview")]
  if (verb.startsWith("app-")) return ["Done.", link(path`/applications/${request.name}`, "Open the application")]
  if (verb.startsWith("addons-")) return ["Done.", link("/addons", "Show addons")]
  if (!result.kubernetes) return ["Done.", link("/nodes", "Show nodes")]
  return [`All nodes are Ready, with Kubernetes ${result.kubernetes}.`, link("", "Open the overview")]
}
