// What changed.
import { path, useApi } from "../lib/api.js"
import { formatTime } from "../lib/format.js"
import { Empty, Failed, Loading } from "../lib/parts.js"
import { html, useState } from "../vendor/ui.js"
import { Subject } from "./concerns.js"

const STEP = 12
const POD_AND_UID = / in pod \S+_\S+\([0-9a-f-]{32,36}\)/ // of the kubelet's events, whose subject is that pod

/** The time of today, or the day. @param {string} time */
function formatMoment(time) {
  const date = new Date(time)
  return date.toDateString() === new Date().toDateString()
    ? date.toLocaleTimeString("en-GB", { timeStyle: "short" })
    : date.toLocaleDateString("en-GB", { day: "numeric", month: "short" })
}

/** @param {{cluster: string, namespace?: string}} props */
export function Timeline({ cluster, namespace }) {
  const [count, setCount] = useState(STEP)
  const { data, failure, reload } = useApi(path`/clusters/${cluster}/timeline`, { query: { namespace, limit: 120 }, every: 10 })
  /** @param {any} change */
  const row = ({ at, tone, subject, summary, by, about, run, plan }) => html`<li class=${tone}>
    <time class="soft" datetime=${at} title=${formatTime(at)}>${formatMoment(at)}</time>
    <p>
      ${run ? html`<a class="subject" href=${path`/runs/${run}`}>${subject}</a>` : html`<${Subject} ...${{ cluster, subject, about }} />`}
      ${" "}${summary.replace(POD_AND_UID, "")}
      <span class="soft">${by && ` · ${by}`}${plan && html` · <a href=${path`/clusters/${cluster}/audit`}>plan ${plan.slice(0, 8)}</a>`}</span>
    </p>
  </li>`
  return html`<section class="card">
    <h2>What changed</h2>
    <${Failed} failure=${failure} retry=${reload} />
    ${!data && !failure && html`<${Loading} what="changes" />`}
    ${data?.items.length === 0 && html`<${Empty} title="No recent change that you may see.">Applies, runs, rollouts and warnings appear here.<//>`}
    ${data?.items.length > 0 && html`<ol class="timeline">${data.items.slice(0, count).map(row)}</ol>`}
    ${data?.items.length > count && html`<button type="button" class="more" onClick=${() => setCount(count + 3 * STEP)}>Show earlier changes</button>`}
  </section>`
}
