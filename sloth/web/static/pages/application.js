// One application of the spec, with all of its parts.
import { Actions } from "../applications/actions.js"
import { Data } from "../applications/data.js"
import { drawAddress, drawLastDeploy, drawVerdict, useLastBackup } from "../applications/facts.js"
import { Overview } from "../applications/overview.js"
import { Variables } from "../applications/variables.js"
import { Versions } from "../applications/versions.js"
import { capitalize } from "../changes/plan.js"
import { path, useApi } from "../lib/api.js"
import { Ago, Failed, Header, Loading, loadStyle, markCode, Tabs } from "../lib/parts.js"
import { READ_ONLY } from "../lib/rights.js"
import { applicationLink, setQuery } from "../lib/router.js"
import { useObject } from "../objects/follow.js"
import { Logs } from "../streams/logs.js"
import { html } from "../vendor/ui.js"

await loadStyle("styles/objects.css")

/** @typedef {import("../applications/view.js").View} View */

/** @param {View} view */
function AllLogs({ subject, application, query }) {
  const processes = application.parts.map((/** @type {any} */ { process }) => process)
  return html`<${Logs} subject=${subject} causes=${[]} processes=${processes} settings=${query} onChange=${setQuery} />`
}

const TABS = { Overview, Logs: AllLogs, Variables, Versions, Data }

/** @param {View} view */
function Facts({ cluster, application }) {
  const drawLastBackup = useLastBackup(cluster.id)
  /** @param {string} title @param {unknown} value */
  const draw = (title, value) => html`<div><dt>${title}</dt><dd>${value}</dd></div>`
  const addresses = application.addresses.map((/** @type {any} */ each) => html`<div>${drawAddress(each)}</div>`)
  return html`<dl class="application-facts">
    ${addresses.length > 0 && draw("Address", addresses)}
    ${draw("Version", html`<code>${application.version}</code>`)}
    ${application.unfinished_version && draw("Deploy under way", html`<code>${application.unfinished_version}</code>`)}
    ${draw("Last deploy", drawLastDeploy(application))}
    ${draw("Last backup", drawLastBackup(application))}
  </dl>`
}

/** @param {View & {children: unknown}} props */
function Page({ children, ...view }) {
  const { cluster, application, query, subject } = view
  const { name, namespace, verdict } = application
  const tabs = subject ? TABS : { Overview, Data }
  const [tab, Tab] = Object.entries(tabs).find(([title]) => title.toLowerCase() === query.tab) ?? ["Overview", TABS.Overview]
  /** @param {string} title */
  const link = (title) => applicationLink(cluster.id, name, namespace, title === "Overview" ? "" : title.toLowerCase())
  const about = html`<a href=${path`/clusters/${cluster.id}/applications`}>Application</a> in ${namespace} on <span class="cluster-name">${cluster.name}</span>`
  return html`<${Header} title=${name} about=${about}>${subject && view.mayChange && html`<${Actions} ...${view} />`}<//>
    ${children}
    <div class="actions object-state">
      <p role="status">${drawVerdict(application)}</p>
      ${verdict && html`<span class="soft">checked <${Ago} time=${new Date(verdict.at * 1000).toISOString()} /></span>`}
      ${application.no_verdict && html`<span class="soft">${markCode(capitalize(application.no_verdict))}.</span>`}
    </div>
    <${Facts} ...${view} />
    <${Tabs} label="Views of the application" current=${tab} tabs=${Object.keys(tabs).map((title) => ({ name: title, href: link(title) }))} />
    <${Tab} ...${view} />`
}

/** @param {Omit<View, "subject" | "causes" | "mayChange"> & {children: unknown}} props */
function Followed({ children, ...props }) {
  const { name, namespace } = props.application
  const { subject, summary, feed } = useObject(props.cluster.id, "deployments.apps", name, namespace)
  const failed = html`<${Failed} failure=${feed.failure} retry=${feed.retry} />`
  if (!subject) return html`<${Header} title=${name} />${feed.failure ? failed : html`<${Loading} />`}`
  const mayChange = subject.actions.includes("edit") && !READ_ONLY
  return html`<${Page} ...${{ ...props, subject, causes: summary.causes, mayChange }}>${children}${failed}<//>`
}

/** @param {import("../pages.js").PageProps} props */
export default function ApplicationPage({ me, cluster, params: { name }, query }) {
  const address = path`/clusters/${cluster.id}/applications/${name}`
  const { data: application, failure, reload } = useApi(address, { query: { namespace: query.namespace }, every: 5 })
  const failed = html`<${Failed} failure=${failure} retry=${reload} />`
  if (!application) return html`<${Header} title=${name} />${failure ? failed : html`<${Loading} />`}`
  const props = { me, cluster, application, address, query, reload }
  if (application.parts.some((/** @type {any} */ { role }) => role === "web")) return html`<${Followed} ...${props}>${failed}<//>`
  // Without the Deployment, only the server can tell whether the user may change the application.
  return html`<${Page} ...${props} causes=${[]} mayChange=${!READ_ONLY}>${failed}<//>`
}
