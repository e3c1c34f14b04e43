// One object, live.

import { useDraft } from "../changes/drafts.js"
import { Warnings } from "../changes/plan.js"
import { request, useAction } from "../lib/api.js"
import { Empty, Failed, Header, Loading, loadStyle, Status, Tabs } from "../lib/parts.js"
import { applicationLink, listLink, navigate, objectLink, setQuery } from "../lib/router.js"
import { Actions } from "../objects/actions.js"
import { Events } from "../objects/events.js"
import { useObject } from "../objects/follow.js"
import { Late } from "../objects/late.js"
import { Overview } from "../objects/overview.js"
import { Rollout } from "../objects/rollout.js"
import { Causes, State } from "../objects/state.js"
import { groupKind, hasRollout } from "../objects/subject.js"
import { openInDock } from "../streams/dock.js"
import { Logs } from "../streams/logs.js"
import { html, useEffect, useState } from "../vendor/ui.js"

await loadStyle("styles/objects.css")

/** @typedef {import("../objects/yaml.js").Draft} Draft */
/** @typedef {import("../pages.js").Me} Me */
/** @typedef {import("../objects/subject.js").Subject} Subject */

/** @param {Subject} subject */
function listTabs({ object, actions }) {
  const tabs = {
    Overview: true,
    Events: true,
    Logs: actions.includes("logs"),
    Rollout: hasRollout(object),
    YAML: true,
    Shell: actions.includes("shell"),
    Ports: actions.includes("ports") && (hasRollout(object) || ["Pod", "Service"].includes(groupKind(object))),
  }
  return Object.entries(tabs).flatMap(([name, shown]) => (shown ? [name] : []))
}

/** @param {{subject: Subject, clusterName: string}} props */
const About = ({ subject: { cluster, resource, namespace, object, application }, clusterName }) =>
  html`<a href=${listLink(cluster, resource, namespace)}>${object.kind}</a>${namespace && ` in ${namespace}`} on <span class="cluster-name">${clusterName}</span>${
    application &&
    html`, a part of the application <a href=${applicationLink(cluster, application, namespace)}>${application}</a>`
  }`

/** @param {Draft} draft */
const isTyped = ({ original, edited }) => edited !== original

/** @param {Subject} subject */
const useEdit = ({ address, namespace }) => useDraft(`edit of ${address} in ${namespace}`, isTyped)

/** @param {{onDiscard: () => void, children: unknown}} props */
const KeptEdit = ({ onDiscard, children }) => html`<div class="notice warning kept-edit" role="status">
  <span>Your edit has not been applied.</span>${children}<button type="button" onClick=${onDiscard}>Discard</button>
</div>`

/** @param {{subject: Subject, about: unknown}} props */
function Deleted({ subject, about }) {
  const [draft, setDraft] = useEdit(subject)
  const { cluster, resource, name, namespace, object } = subject
  const owner = object.metadata.ownerReferences?.[0]
  const kind = owner && [owner.kind.toLowerCase(), ...owner.apiVersion.split("/").slice(0, -1)].join(".")
  return html`<${Header} title=${name} about=${about} />
    <div role="status"><${Empty} title=${`This ${object.kind} has been deleted.`}>
      ${owner && html`<p>It belonged to <a href=${objectLink(cluster, kind, owner.name, namespace)}>${owner.kind} ${owner.name}</a>.</p>`}
      <a href=${listLink(cluster, resource, namespace)}>Show the others</a>
    <//></div>
    ${draft && html`<${KeptEdit} onDiscard=${() => setDraft()}><pre>${draft.edited}</pre><//>`}`
}

/** @param {{me: Me, subject: Subject, summary: any, kind: string, query: Record<string, string>, about: unknown,
 *   children: unknown}} props */
function Live({ me, subject, summary, kind, query, about, children }) {
  const { cluster, resource, name, namespace, address, object } = subject
  const [draft, setDraft] = useEdit(subject)
  const [reveal, setReveal] = useState(false)
  const [warnings, setWarnings] = useState(/** @type {string[]} */ ([]))
  /** @param {string} tab */
  const link = (tab) => objectLink(cluster, kind, name, namespace, tab === "Overview" ? "" : tab.toLowerCase())
  const edit = useAction(async () => {
    const original =
      draft?.original ??
      (await request("GET", `${address}/yaml`, { query: { namespace, reveal, status: false, last_applied: false } }))
    setDraft({ original, edited: draft?.edited ?? original })
    navigate(link("YAML"), { replace: query.tab === "edit" || query.tab === "yaml" })
  })
  /** @param {"logs" | "shell"} view */
  function moveToDock(view) {
    const { tab, namespace: _, container, ...settings } = query
    openInDock({ view, cluster, resource, name, namespace, container, settings })
    navigate(link("Overview"), { replace: true })
  }
  /** @param {import("../changes/plan.js").Plan} plan */
  function onApplied(plan) {
    setDraft(undefined)
    setWarnings(plan.warnings)
    navigate(link("Overview"))
  }
  const tabs = listTabs(subject)
  const tab = tabs.find((each) => each.toLowerCase() === query.tab?.toLowerCase()) ?? "Overview"
  const editing = draft && !draft.paused && tab === "YAML"
  useEffect(() => {
    if (tab === "Shell") moveToDock("shell")
    if (query.tab === "edit" && subject.actions.includes("edit")) edit.run()
  }, [query.tab])
  /** @type {Record<string, unknown>} */
  const views = {
    Overview: html`<${Causes} subject=${subject} causes=${summary.causes} /><${Overview} subject=${subject} />`,
    Events: html`<${Events} events=${summary.events} />`,
    Logs: html`<${Logs} subject=${subject} causes=${summary.causes} settings=${query} onChange=${setQuery}>
      <button type="button" onClick=${() => moveToDock("logs")}>Keep open</button>
    <//>`,
    Rollout: html`<${Rollout} subject=${subject} onWarnings=${setWarnings} />`,
    YAML: html`<${Late} key="yaml" from="objects/yaml" name=${editing ? "Edit" : "Yaml"} ...${{ subject, draft, setDraft, reveal, setReveal, onApplied }} />`,
    Ports: html`<${Late} key="ports" from="streams/forward" name="Ports" ...${{ me, cluster, object }} />`,
  }
  const onEdit = editing ? undefined : edit.run
  return html`<${Header} title=${name} about=${about}>
      <${Actions} subject=${subject} onEdit=${onEdit} onWarnings=${setWarnings} />
    <//>
    ${children}
    <${Failed} failure=${edit.failure} />
    ${draft && isTyped(draft) && !editing && html`<${KeptEdit} onDiscard=${() => setDraft()}><button type="button" onClick=${edit.run}>Continue</button><//>`}
    <${Warnings} warnings=${warnings} />
    <${State} subject=${subject} summary=${summary} />
    <${Tabs} label="Views of the object" current=${tab} tabs=${tabs.map((each) => ({ name: each, href: link(each) }))} />
    ${views[tab]}`
}

/** @param {{me: Me, cluster: string, clusterName: string, kind: string, name: string, query: Record<string, string>}} props */
function Followed({ me, cluster, clusterName, kind, name, query }) {
  const { subject, summary, gone, feed } = useObject(cluster, kind, name, query.namespace ?? "")
  const failed = html`<${Failed} failure=${feed.failure} retry=${feed.retry} />`
  if (!subject) {
    const missing = html`<${Empty} title="This object does not exist.">
      <p>It appears here when it is created.</p><a href=${listLink(cluster, kind, query.namespace)}>Show the others</a>
    <//>`
    return html`<${Header} title=${name} />${feed.failure ? failed : gone ? missing : html`<${Loading} />`}`
  }
  const about = html`<${About} subject=${subject} clusterName=${clusterName} />`
  if (gone) return html`<${Deleted} subject=${subject} about=${about} />`
  return html`<${Live} key=${subject.object.metadata.uid} ...${{ me, subject, summary, kind, query, about }}>
    ${failed}
    ${feed.phase === "connecting" && html`<p role="status"><${Status} tone="warning">Not live: connecting again…<//></p>`}
  <//>`
}

/** @param {import("../pages.js").PageProps} props */
export default function ObjectPage({ me, cluster, params: { kind, name }, query }) {
  return html`<${Followed} key=${query.namespace} cluster=${cluster.id} clusterName=${cluster.name} ...${{ me, kind, name, query }} />`
}
