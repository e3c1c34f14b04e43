// The versions of Kubernetes that a cluster can be upgraded to.
import { path, useApi } from "../lib/api.js"
import { Empty, Header, Loaded } from "../lib/parts.js"
import { useRights } from "../lib/rights.js"
import { RecentRuns, Simulated, useRuns } from "../runs/list.js"
import { SpecLink } from "../runs/spec-link.js"
import { OtherRun, RunButton } from "../runs/start.js"
import { html, useEffect } from "../vendor/ui.js"

/** @param {string} version */
const findMinor = (version) => version.split(".")[1]

/** @param {{cluster: string, offer: {running: string, reachable: string[], under_way: string}, reload: () => void}} props */
function Versions({ cluster, offer: { running, reachable, under_way }, reload }) {
  const disabled = !useRights(cluster)("create", "upgrades")
  const runs = useRuns(cluster)
  const isBusy = runs.data?.items.some((/** @type {{state: string}} */ { state }) => state === "running")
  useEffect(() => (isBusy ? reload : undefined), [isBusy]) // when the run ends
  if (!runs.data && !runs.failure) return null
  if (isBusy) return html`<${OtherRun} cluster=${cluster} />`
  if (!running) return html`<${Empty} title="The cluster is not created yet.">Apply its spec on the page Runs.<//>`
  if (under_way) {
    return html`<div class="notice warning"><p>The upgrade to ${under_way} is not finished: nodes may run different versions.</p>
      <${RunButton} cluster=${cluster} disabled=${disabled} verb="upgrade" values=${{ to: under_way }} class="primary">Continue the upgrade<//></div>`
  }
  if (!reachable.length) {
    return html`<${Empty} title="This is the newest version that this sloth knows.">Newer ones come with a newer sloth.<//>`
  }
  /** @param {string} to @param {number} at */
  const drawRow = (to, at) => html`<tr key=${to}>
    <th scope="row">${to} ${at === 0 && html`<span class="badge good">newest</span>`}</th>
    <td class="soft">${findMinor(to) === findMinor(running) ? "Patch release" : "Next minor version"}</td>
    <td class="end"><${RunButton} cluster=${cluster} disabled=${disabled} verb="upgrade" values=${{ to }} class=${at === 0 ? "primary" : ""}
      aria-label="Show the plan for ${to}">Show the plan<//></td>
  </tr>`
  return html`<div class="scroll"><table class="run-table">
    <thead><tr><th>Version</th><th>Step</th><th><span class="unseen">Actions</span></th></tr></thead>
    <tbody>${reachable.map(drawRow)}</tbody>
  </table></div>`
}

/** @param {import("../pages.js").PageProps} props */
export default function Upgrade({ me, cluster }) {
  const from = useApi(path`/clusters/${cluster.id}/upgrade`, { every: 15 })
  /** @param {any} offer */
  const draw = (
    offer,
  ) => html`${offer.running && html`<p>The cluster runs <strong>Kubernetes ${offer.running}</strong>, installed by ${offer.distribution}.</p>`}
    ${
      offer.spec_needs &&
      html`<div class="notice warning"><p>The spec still names the old version. Set <code>spec.kubernetes.version</code> to${" "}
        <code>"${offer.spec_needs}"</code>; until then it cannot be applied.</p><${SpecLink} cluster=${cluster} /></div>`
    }
    <${Versions} cluster=${cluster.id} offer=${offer} reload=${from.reload} />`
  return html`<${Header} title="Upgrade" about="The control plane first, then the workers. The plan names what would block it." />
    <${Simulated} me=${me} />
    <${Loaded} from=${from}>${draw}<//>
    <${RecentRuns} cluster=${cluster.id} verb="upgrade" />`
}
