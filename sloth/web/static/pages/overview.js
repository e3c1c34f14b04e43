// A cluster at a glance: is it healthy, how full is it, what runs where, what will go wrong, what changed.
import { useFix } from "../assistant/fix.js"
import { UsageCard } from "../graphs/card.js"
import { path, useApi } from "../lib/api.js"
import { Failed, Fold, Header, Loading, loadStyle } from "../lib/parts.js"
import { useAccepting } from "../overview/accept.js"
import { Applications } from "../overview/applications.js"
import { Concerns, Outage } from "../overview/concerns.js"
import { MeshMap } from "../overview/map.js"
import { useCluster } from "../overview/state.js"
import { Timeline } from "../overview/timeline.js"
import { Usage } from "../overview/usage.js"
import { Forwards } from "../streams/forward.js"
import { NamespaceChoice, recallNamespace, useNamespaces } from "../tables/namespaces.js"
import { html } from "../vendor/ui.js"

await loadStyle("styles/overview.css")

/** @param {any} overview */
function excuseSilence({ api, machines }) {
  if (api === "pending" || machines === "pending") return "Still checking…"
  return api === "failed" ? "Nothing that can be seen without the API server." : "Nothing in sight."
}

/** @param {string[]} kinds */
const listUnread = (kinds) => kinds.slice(0, 12).join(", ") + (kinds.length > 12 ? ` and ${kinds.length - 12} more kinds` : "")

/** @param {{acceptance: unknown}} concern */
const isOpen = ({ acceptance }) => !acceptance

/** A finding as a concern. @param {string} cluster @param {any} finding */
const describeForecast = (cluster, { rule, summary, evidence, urgent }) => ({
  rule,
  summary,
  tone: urgent ? "bad" : "warning",
  detail: `${evidence[0]}.`,
  others: [],
  link: path`/clusters/${cluster}/analytics`,
})

/** Forecasts, then risks. A node whose disk has both gets one entry, which is accepted as a whole.
 * @param {string} cluster @param {any[]} findings @param {any[]} risks */
function joinRisks(cluster, findings, risks) {
  const rest = new Set(risks)
  const forecasts = findings.map((finding) => {
    const forecast = describeForecast(cluster, finding)
    const [node] = finding.subject.split(" ") // then comes the mount
    const risk = [...rest].find(({ rule, subject }) => finding.rule === `forecast-${rule}` && node === subject)
    if (!risk || finding.urgent) return forecast
    rest.delete(risk)
    return { ...risk, detail: `Forecast: ${finding.summary}.`, link: forecast.link }
  })
  return [...forecasts, ...rest]
}

/** @param {import("../pages.js").PageProps} props */
export default function Overview(props) {
  const { cluster, query } = props
  const known = useNamespaces(cluster.id)
  // Who may not list namespaces starts in the one of their last table.
  const namespace = query.namespace ?? (known && !known.complete ? recallNamespace(cluster.id) || known.items[0] : undefined)
  const { overview, nodes, mesh } = useCluster(cluster.id, namespace)
  const forwards = useApi(props.me.owner ? path`/clusters/${cluster.id}/forwards` : null, { every: 30 })
  const { data, failure, reload } = overview
  const whole = data?.api === "read" && data.namespace === "*"
  const forecast = useApi(whole ? path`/clusters/${cluster.id}/forecast` : null, { every: 300 })
  const place = data?.namespace === "*" ? "" : data?.namespace
  const { onFix, dialog } = useFix(cluster.id, place)
  const accepting = useAccepting({ cluster: cluster.id, source: "overview", namespace: place, onChange: reload })
  if (!data) {
    return html`<${Header} title=${cluster.name} />${failure ? html`<${Failed} failure=${failure} retry=${reload} />` : html`<${Loading} />`}`
  }
  const linked = data.api === "read"
  const hasLoad = (linked && !["pods", "nodes"].every((kind) => data.unread.includes(kind))) || data.machines === "read"
  const findings = (whole && forecast.data?.findings) || []
  const allRisks = joinRisks(cluster.id, findings, data.risks)
  const risks = allRisks.filter(isOpen)
  const problems = data.problems.filter(isOpen)
  const accepted = [...data.problems, ...allRisks].filter((concern) => !isOpen(concern))
  const shared = { cluster: cluster.id, linked, onFix, accepting }
  const facts = data.facts.filter((/** @type {string} */ fact) => !data.caveats.includes(fact))
  if (data.machines === "pending") facts.push("checking the machines over SSH…")
  return html`<div class="verdict ${failure ? "neutral" : data.tone}" aria-live="polite">
      <${Header} title=${failure ? cluster.name : data.sentence} about=${facts.join(" · ")}>
        ${linked && html`<${NamespaceChoice} known=${known} value=${data.namespace === "*" ? "" : data.namespace} />`}
      <//>
    </div>
    <${Failed} failure=${failure} retry=${reload} />
    <${Outage} ...${props} overview=${data} />
    ${hasLoad && html`<${Usage} cluster=${cluster.id} namespace=${namespace} nodes=${nodes.data?.items.length} seesPods=${!data.unread.includes("pods")} />`}
    ${
      problems.length > 0 &&
      html`<section class="card problems ${problems[0].tone}" aria-label="Problems">
        <${Concerns} items=${problems} ...${shared} />
      </section>`
    }
    ${dialog}
    <div class="columns">
      <div>
        ${data.api !== "failed" && !failure && html`<${Applications} cluster=${cluster.id} found=${data.applications} whole=${!place} />`}
        <section class="card">
          <h2>What will go wrong</h2>
          ${risks.length ? html`<${Concerns} items=${risks} ...${shared} />` : html`<p>${excuseSilence(data)}</p>`}
          ${accepted.length > 0 && html`<details class="accepted"><summary>${accepted.length} accepted</summary><${Concerns} items=${accepted} ...${shared} /></details>`}
          <${Fold} title="What was not checked" notes=${[...data.caveats, data.unread.length > 0 && `Not checked, because you may not list them: ${listUnread(data.unread)}.`]} />
        </section>
        ${(!data.api_error || data.machines !== "none") && html`<${Timeline} cluster=${cluster.id} namespace=${namespace} />`}
      </div>
      <div>
        <${Forwards} cluster=${cluster.id} from=${forwards} />
        ${hasLoad && html`<${UsageCard} cluster=${cluster.id} namespace=${namespace} />`}
        ${
          nodes.data?.items.length > 0 &&
          html`<section class="card">
            <header><h2>${mesh.data && !data.service ? "Mesh" : "Nodes"}</h2><a href=${path`/clusters/${cluster.id}/nodes`}>All nodes</a></header>
            <${MeshMap} nodes=${nodes.data.items} links=${data.service ? undefined : mesh.data?.links} />
          </section>`
        }
      </div>
    </div>`
}
