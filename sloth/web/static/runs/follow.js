// Following a run, and the words for its state.
import { useFeed } from "../lib/live.js"
import { loadStyle, Status } from "../lib/parts.js"
import { html, useState } from "../vendor/ui.js"

await loadStyle("styles/runs.css")

/** @typedef {{id: string, cluster: string, verb: string, title: string, command: string, by: string, preview: boolean,
 * state: string, stopping: boolean, started: string, ended: string | null, exit: number | null, next: string,
 * errors: import("../lib/api.js").Problem[], request: any, notes: string[], warnings: string[], result: any, plan: any,
 * needs_pull_request: boolean, asks_with_losses: boolean, is_finished: boolean}} Run */

const KEPT_EVENTS = 1000

/** @type {Record<string, [import("../lib/parts.js").Tone, string]>} */
const STATES = {
  running: ["good", "Running"],
  planned: ["warning", "Waits for a confirmation"],
  asking: ["warning", "Waits for an answer"],
  succeeded: ["good", "Succeeded"],
  failed: ["bad", "Failed"],
  stopped: ["warning", "Stopped"],
  killed: ["bad", "Killed"],
}

/** @param {Run} run */
export const isUnsuccessful = (run) => ["failed", "stopped", "killed"].includes(run.state)

/** @param {{run: Run}} props */
export function RunState({ run }) {
  const isConfirmed = run.next && !isUnsuccessful(run)
  const [tone, words] = isConfirmed ? ["neutral", "Confirmed"] : run.stopping ? ["warning", "Stopping"] : STATES[run.state]
  return html`<span class="run-state ${run.state}"><${Status} tone=${tone}>${words}<//></span>`
}

/** `42 s`, `3 min 05 s`, `1 h 02 min`. @param {number} seconds */
export function formatElapsed(seconds) {
  const whole = Math.max(0, Math.round(seconds))
  /** @param {number} value */
  const pad = (value) => String(Math.floor(value)).padStart(2, "0")
  if (whole < 60) return `${whole} s`
  const minutes = Math.floor(whole / 60)
  return minutes < 60 ? `${minutes} min ${pad(whole % 60)} s` : `${Math.floor(minutes / 60)} h ${pad(minutes % 60)} min`
}

/** Seconds that it took, or has taken until `now`. @param {Run} run @param {number} [now] Unix seconds */
export const measureRun = (run, now = Date.now() / 1000) =>
  (run.ended ? Date.parse(run.ended) / 1000 : now) - Date.parse(run.started) / 1000

/** A run, live. `now` is the server's time, because the browser's clock may differ. @param {string | undefined} id
 * @returns {{run?: Run, board: any, events: any[], now: number} & ReturnType<typeof useFeed>} */
export function useRun(id) {
  const [state, setState] = useState(/** @type {any} */ ({}))
  const feed = useFeed(id ? { open: "run", run: id } : null, ({ n, run, board, events, now }) =>
    setState((/** @type {any} */ last) => ({
      run,
      board,
      events: (n === 1 ? events : [...last.events, ...events]).slice(-KEPT_EVENTS),
      ahead: now - Date.now() / 1000,
    })),
  )
  const { run, board, events = [], ahead = 0 } = state.run?.id === id ? state : {}
  return { ...feed, run, board, events, now: Date.now() / 1000 + ahead }
}
