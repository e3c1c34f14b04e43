// The nodes, what can be done to them, and the mesh between them.

import { UsageCard } from "../graphs/card.js"
import { formatCores, formatPercent } from "../graphs/units.js"
import { formatBytes, formatCount, formatNumber } from "../lib/format.js"
import { Ago, Empty, Failed, Header, Loading, loadStyle, Status } from "../lib/parts.js"
import { useRights } from "../lib/rights.js"
import { objectLink } from "../lib/router.js"
import { useAllowed } from "../objects/questions.js"
import { Outage } from "../overview/concerns.js"
import { MeshMap } from "../overview/map.js"
import { Matrix } from "../overview/matrix.js"
import { abbreviate } from "../overview/names.js"
import { namePlace } from "../overview/places.js"
import { useCluster } from "../overview/state.js"
import { judgeShare } from "../overview/usage.js"
import { RunButton } from "../runs/start.js"
import { html, useState } from "../vendor/ui.js"

await loadStyle("styles/overview.css")

const LONGEST_NAME = 36 // characters
const MOST_ROWS = 200

/** A bar of what is used, or else requested; a mark shows the requests.
 * A disk names its free space: the rest includes reserved blocks, which `df` does not call used.
 * @param {{amount: {total: number | null, used: number | null, requested: number | null}, format: (value: number) => string,
 *   isDisk?: boolean}} props */
function Meter({ amount: { total, used, requested }, format, isDisk }) {
  const value = used ?? requested
  if (!total || value === null) return html`<span class="soft">${total ? format(total) : "unknown"}</span>`
  const width = (/** @type {number} */ part) => `${Math.min(100, (100 * part) / total)}%`
  const words = [
    used !== null && `${format(used)} ${isDisk ? "used or reserved" : "used"}`,
    requested !== null && `${format(requested)} requested`,
  ]
  const tone = judgeShare(value / total, used !== null)
  return html`<div class="meter ${tone}" title=${words.filter(Boolean).join(", ")}>
    <span>${isDisk ? `${format(total - value)} free` : formatPercent(value / total)} <span class="soft">of ${format(total)}${used === null && " requested"}</span></span>
    <div><i style=${{ width: width(value) }} />${used !== null && requested !== null && html`<b style=${{ left: width(requested) }} />`}</div>
  </div>`
}

/** @param {{cluster: string, node: any, byApiOnly: boolean}} props */
function Actions({ cluster, node: { name, cordoned, recorded }, byApiOnly }) {
  const verbs = [cordoned ? "Uncordon" : "Cordon", "Drain", ...(byApiOnly || !recorded ? [] : ["Reboot", "Replace", "Remove"])]
  return html`<div class="actions" role="group" aria-label="Operate ${name}">
    ${verbs.map(
      (verb) => html`<${RunButton} key=${verb} cluster=${cluster} verb="nodes-${verb.toLowerCase()}" values=${{ nodes: [name] }}
        class=${verb === "Replace" || verb === "Remove" ? "danger" : ""}>${verb}<//>`,
    )}
  </div>`
}

/** @param {{cluster: string, rows: any[], operable: boolean, byApi: boolean, byApiOnly: boolean}} props */
function Table({ cluster, rows, operable, byApi, byApiOnly }) {
  const [open, setOpen] = useState("")
  const nameNode = abbreviate(
    rows.map(({ name }) => name),
    LONGEST_NAME,
  )
  const disks = rows.some(({ disk }) => disk.total)
  const heads = ["Name", "State", "Place", "CPU", "Memory", ...(disks ? ["Disk"] : []), "Pods"]
  /** @param {any} node */
  const row = (node) => html`<tbody key=${node.name}>
    <tr>
      <th scope="row">
        ${node.registered ? html`<a class="subject" href=${objectLink(cluster, "nodes", node.name)} title=${node.name} aria-label=${node.name}>${nameNode(node.name)}</a>` : node.name}
        <small class="soft">${node.role.replace("-", " ")}</small>
      </th>
      <td><${Status} tone=${node.tone}>${node.state}<//><small class="soft">${node.version}</small></td>
      <td>${namePlace(node)}</td>
      <td><${Meter} amount=${node.cpu} format=${formatCores} /></td>
      <td><${Meter} amount=${node.memory} format=${formatBytes} /></td>
      ${disks && html`<td><${Meter} amount=${node.disk} format=${formatBytes} isDisk /></td>`}
      <td>${node.pods.requested !== null && formatNumber(node.pods.requested)}</td>
      ${
        operable &&
        html`<td>${
          (node.recorded || byApi) &&
          html`<button type="button" aria-label="Operate ${node.name}" aria-expanded=${open === node.name}
            onClick=${() => setOpen(open === node.name ? "" : node.name)}>Operate</button>`
        }</td>`
      }
    </tr>
    ${operable && open === node.name && html`<tr><td colspan=${heads.length + 1}><${Actions} cluster=${cluster} node=${node} byApiOnly=${byApiOnly} /></td></tr>`}
  </tbody>`
  return html`<div class="scroll" tabindex="0" role="region" aria-label="Nodes">
    <table class="nodes">
      <thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}${operable && html`<td />`}</tr></thead>
      ${rows.map(row)}
    </table>
  </div>`
}

/** @param {{nodes: any[], mesh: ReturnType<typeof useCluster>["mesh"]}} props */
function Mesh({ nodes, mesh: { data, failure, reload } }) {
  if (!data)
    return failure ? html`<${Failed} failure=${failure} retry=${reload} />` : html`<${Loading} what="the mesh over SSH" />`
  const peers = nodes.filter(({ recorded }) => recorded)
  return html`<div class="halves ${peers.length > 12 ? "many" : ""}">
    <section class="card">
      <header><h2>Mesh</h2><span class="soft">measured <${Ago} time=${new Date(data.at * 1000).toISOString()} /></span></header>
      <${MeshMap} nodes=${nodes} links=${data.links} />
    </section>
    ${peers.length > 1 && html`<section class="card"><h2>Round trips in milliseconds</h2><${Matrix} nodes=${peers} links=${data.links} /></section>`}
  </div>`
}

/** @param {import("../pages.js").PageProps} props */
export default function Nodes(props) {
  const { cluster } = props
  const { overview, nodes, mesh } = useCluster(cluster.id)
  const operable = useRights(cluster.id)("create", "nodes") && cluster.source === "record"
  const byApi = useAllowed(cluster.id, "nodes", cluster.source === "record" ? [] : [""]).includes("nodes-cordon")
  const [filter, setFilter] = useState("")
  const { api, machines, unread, service } = overview.data ?? {}
  const failure = overview.failure ?? nodes.failure ?? (nodes.data ? undefined : mesh.failure)
  /** @type {any[] | undefined} */
  const all = nodes.data?.items
  const matching = all?.filter((node) =>
    `${node.name} ${node.state} ${namePlace(node)}`.toLowerCase().includes(filter.toLowerCase()),
  )
  const marked = all?.some(({ cpu }) => cpu.used !== null && cpu.requested !== null)
  const hidden = machines === "none" && unread.includes("nodes")
  const waiting = !all && !failure && !hidden && (api !== "failed" || machines === "pending" || machines === "read")
  return html`<${Header} title=${service ? "Nodes" : "Nodes and mesh"} about=${all && `${formatCount(all.length, "node")}${marked ? " · a mark on a bar shows what pods request" : ""}`}>
      ${
        (all?.length ?? 0) > 12 &&
        html`<input type="search" aria-label="Filter nodes" placeholder="Filter" onInput=${(/** @type {any} */ { target }) => setFilter(target.value)} />`
      }
      ${operable && html`<${RunButton} cluster=${cluster.id} verb="nodes-add" values=${{}} class="primary">Add nodes<//>`}
    <//>
    <${Failed} failure=${failure} retry=${overview.reload} />
    ${overview.data && html`<${Outage} ...${props} overview=${overview.data} />`}
    ${waiting && html`<${Loading} what="nodes" />`}
    ${hidden && html`<${Empty} title="You may not list nodes.">The overview shows your namespaces.<//>`}
    ${matching?.length === 0 && html`<${Empty} title=${filter ? "No node matches." : "This cluster has no nodes."} />`}
    ${matching && matching.length > 0 && html`<${Table} cluster=${cluster.id} rows=${matching.slice(0, MOST_ROWS)} operable=${operable || byApi} byApi=${byApi} byApiOnly=${Boolean(service) || !operable} />`}
    ${matching && matching.length > MOST_ROWS && html`<p class="soft">The first ${MOST_ROWS} are shown; the filter finds the others.</p>`}
    ${
      all &&
      all.length > 0 &&
      html`${
        !service && (machines === "read" || machines === "pending")
          ? html`<${Mesh} nodes=${all} mesh=${mesh} />`
          : html`<section class="card"><h2>Places</h2><${MeshMap} nodes=${all} /></section>`
      }
      <${UsageCard} cluster=${cluster.id} byNode />`
    }`
}
