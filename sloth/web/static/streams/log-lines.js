// The lines of a log as they arrive.
import { formatCount, formatNumber } from "../lib/format.js"
import { useFeed, useRetry } from "../lib/live.js"
import { Empty, Failed, Status } from "../lib/parts.js"
import { html, useLayoutEffect, useRef, useState } from "../vendor/ui.js"
import { drawText } from "./log-text.js"

/** @typedef {{time: string, source: string, node: unknown}} Line */

export const SEARCHED = 20_000 // lines of each log
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" })
let lastKey = 0

/** A line is drawn once; Preact skips the node when it sees it again.
 * @param {[string, string, string]} line @param {string} prefix the part of its source that all lines have
 * @param {boolean} raw @returns {Line} */
function makeLine([source, time, text], prefix, raw) {
  const moment = Date.parse(time)
  const node = html`<div key=${++lastKey} class=${time ? "" : "remark"}>
    <time title=${time}>${moment ? clock.format(moment) : ""}</time>
    <b title=${source}>${source.startsWith(prefix) ? source.slice(prefix.length) : source}</b>
    <span>${drawText(text, raw)}</span>
  </div>`
  return { time: moment ? time : "", source, node }
}

/** The logs of several pods arrive one after the other. @param {Line[]} lines */
function sortByTime(lines) {
  let last = ""
  for (const line of lines) {
    line.time ||= last
    last = line.time
  }
  return lines.sort((one, other) => (one.time < other.time ? -1 : one.time > other.time ? 1 : 0))
}

/** `children` are shown when older lines are left out.
 * @param {{message: {open: string} & Record<string, unknown>, prefix: string, several: boolean, raw: boolean, kept: number,
 *   children: unknown}} props */
export function Lines({ message, prefix, several, raw, kept, children }) {
  const [lines, setLines] = useState(/** @type {Line[]} */ ([]))
  const [held, setHeld] = useState(/** @type {Line[] | undefined} */ (undefined)) // what is shown while the user reads above
  const [unread, setUnread] = useState(0)
  const box = useRef(/** @type {HTMLElement | null} */ (null))
  const feed = useFeed(message, (frame) => {
    setUnread(frame.unread)
    if (frame.n > 1 && !frame.lines.length) return
    const added = frame.lines.slice(several ? 0 : -kept).map((/** @type {any} */ line) => makeLine(line, prefix, raw))
    setLines((old) => sortByTime([...(frame.n === 1 ? [] : old), ...added]).slice(-kept))
  })
  useRetry(feed, lines.length > 0)
  useLayoutEffect(() => {
    if (!held) box.current?.scrollTo(0, box.current.scrollHeight)
  }, [lines, held])
  /** @param {{target: HTMLElement}} event */
  const track = ({ target }) =>
    setHeld(target.scrollHeight - target.scrollTop - target.clientHeight < 30 ? undefined : (held ?? lines))
  const words = { connecting: "Connecting…", live: message.follow ? "Live" : "Loading…", ended: "End of the log" }[feed.phase]
  const silent = `Nothing has been written${message.since || message.start || message.end ? " in this time" : ""}.`
  const nothing = message.filter ? `None of the last ${formatNumber(SEARCHED)} lines has this text.` : silent
  const isMixed = lines.some(({ source }) => source !== lines[0].source)
  if (message.previous && feed.failure?.problems[0].code === "kube/no-pods")
    return html`<${Empty} title="There is no previous run.">A container has a previous run only after a restart.<//>`
  if (feed.failure && !lines.length) return html`<${Failed} failure=${feed.failure} retry=${feed.retry} />`
  return html`<${Failed} failure=${feed.failure} retry=${feed.retry} />
    <div class="log ${several ? "several" : ""} ${isMixed ? "mixed" : ""}" role="log" aria-live="off" aria-label="Log" tabindex="0" ref=${box} onScroll=${track}>
      ${(held ?? lines).map(({ node }) => node)}
      ${!lines.length && feed.phase !== "connecting" && html`<p class="empty">${nothing}</p>`}
    </div>
    <div class="actions soft log-state">
      <${Status} tone=${feed.phase === "live" && !held ? "good" : "neutral"}>${held ? "Held while you read" : words}<//>
      ${lines.length === kept && html`<span>The last ${formatNumber(kept)} lines; the download has all.</span>${children}`}
      ${unread > 0 && html`<${Status} tone="warning">Not followed: ${formatCount(unread, "more log")}. Turn off Follow to read all.<//>`}
      ${held && html`<button type="button" onClick=${() => setHeld(undefined)}>Go to the end</button>`}
    </div>`
}
