// The frame of every page. There is no build: these files are what the browser runs.
import { BASE, explainImport, path, request, useApi, withQuery } from "./lib/api.js"
import { Icon } from "./lib/icons.js"
import { Empty, Failed, Header, Loading, Tabs } from "./lib/parts.js"
import { useReach } from "./lib/reach.js"
import { READ_ONLY } from "./lib/rights.js"
import { followLink, match, navigate, useLocation } from "./lib/router.js"
import { findSection, HOME_PAGES, hasSection, isActivity, listActivity, PAGES, WRITING_PAGES } from "./pages.js"
import { useDock } from "./streams/dock.js"
import { useMenu } from "./tables/pins.js"
import { useStoredList } from "./tables/stored.js"
import { html, render, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/ui.js"

/** @typedef {import("./lib/api.js").Failure} Failure */
/** @typedef {import("./pages.js").Cluster} Cluster */
/** @typedef {import("./pages.js").Me} Me */

const HALF_LINE = 13 // characters of an entry that shares its line of the menu

/** @param {{name: string, folder?: string} & Record<string, unknown>} props */
function Page({ name, folder = "pages", ...props }) {
  const [{ View, failure }, setState] = useState(/** @type {{View?: Function, failure?: Failure}} */ ({}))
  useEffect(() => {
    import(`./${folder}/${name}.js`).then(
      (module) => setState({ View: module.default }),
      (error) => setState({ failure: explainImport(error) }),
    )
  }, [])
  if (failure) return html`<${Failed} failure=${failure} retry=${() => location.reload()} />`
  return View ? html`<${View} ...${props} />` : html`<${Loading} />`
}

/** @param {{what: string}} props */
const NotFound = ({ what }) => html`<${Header} title="Not found" />
  <${Empty} title="This ${what} does not exist."><a href="/">Show all clusters</a><//>`

/** Contexts of EKS and GKE differ at their end, which the menu cuts off. @param {string} name */
const putEndingFirst = (name) => name.replace(/^(arn:.+\/|gke_.+_)(.+)$/, "$2 ($&)")

/** The reload drops all that the tab has seen. */
const logOut = () => request("DELETE", "/session").finally(() => location.assign(`${BASE}/`))

/** A group of the menu that opens for its own pages. The browser remembers if the user has opened the group.
 * @param {{title: string, hasCurrent: boolean, children: unknown}} props */
function FoldedGroup({ title, hasCurrent, children }) {
  const [[isKeptOpen], store] = useStoredList(`unfolded ${title}`, [false])
  const [isOpen, setOpen] = useState(isKeptOpen || hasCurrent)
  useLayoutEffect(() => setOpen(isKeptOpen || hasCurrent), [hasCurrent])
  function toggle() {
    store([!isOpen])
    setOpen(!isOpen)
  }
  return html`<h2><button type="button" class="folded" aria-expanded=${isOpen} onClick=${toggle}>${title}</button></h2>
    ${isOpen && children}`
}

/** @param {{me: Me, clusters: Cluster[], cluster?: Cluster, onAsk: () => void}} props */
function Menu({ me, clusters, cluster, onAsk }) {
  const { pathname, query } = useLocation()
  const [open, setOpen] = useState(false)
  useEffect(() => setOpen(false), [pathname])
  const home = path`/clusters/${cluster?.id ?? ""}`
  const menu = useMenu(cluster?.id ?? "")
  const activity = listActivity(me, cluster)[0]?.[1]
  const current = findSection(pathname, menu)
  const section = cluster && home + (isActivity(current) ? activity : current)
  /** @param {string} title @param {string} address @param {string} [namespace] @param {unknown} [icon] */
  const link = (title, address, namespace, icon) => html`<a href=${withQuery(address, { namespace })}
    class=${title.length > HALF_LINE ? "long" : undefined}
    aria-current=${pathname === address ? "page" : section === address || undefined}>${icon}${title}</a>`
  const sections = Object.entries(cluster ? menu : {}).map(([title, entries]) => {
    const isObjects = title === "Objects"
    const links = entries
      .filter(([, rest]) => (isActivity(rest) ? rest === activity : hasSection(me, cluster, rest)))
      .map(([name, rest]) =>
        link(
          rest === activity ? "Activity" : name,
          home + rest,
          isObjects ? query.namespace : "",
          html`<${Icon} section=${rest} />`,
        ),
      )
    const group = html`<div class="entries ${title === "Cluster" ? "single" : ""}">${links}</div>`
    if (!isObjects) return html`<h2>${title}</h2>${group}`
    return html`<${FoldedGroup} title=${title} hasCurrent=${entries.some(([, rest]) => rest === current)}>${group}<//>`
  })
  /** @param {{target: HTMLSelectElement}} event */
  const switchCluster = ({ target }) => navigate(path`/clusters/${target.value}`)
  return html`<nav class="menu ${open ? "open" : ""}" aria-label="Main">
    <div class="brand">
      <a href="/"><img src="/static/icon.svg" alt="" width="24" height="24" />sloth</a>
      ${READ_ONLY && html`<span class="badge">read-only</span>`}
      ${me.demo && html`<span class="badge">simulated</span>`}
      <button type="button" aria-expanded=${open} onClick=${() => setOpen(!open)}>Menu</button>
    </div>
    <div class="places">
      <button type="button" class="ask" aria-keyshortcuts="Control+K Meta+K" onClick=${onAsk}>Search or ask <kbd>Ctrl K</kbd></button>
      ${
        cluster
          ? html`<select aria-label="Cluster" value=${cluster.id} onChange=${switchCluster}>
              ${clusters.map(({ id, name }) => html`<option value=${id}>${putEndingFirst(name)}</option>`)}
            </select>`
          : [link("All clusters", "/"), clusters.map(({ id, name }) => link(name, path`/clusters/${id}`))]
      }
      ${sections}
      <footer>
        ${link("API", "/api/docs")}
        ${link(me.owner ? "Tokens and browsers" : "Tokens", "/account")}
        <div class="user">
          <span class="soft" title=${me.name}>${me.name}</span>
          <button type="button" onClick=${logOut}>Log out</button>
        </div>
      </footer>
    </div>
  </nav>`
}

/** Draws nothing on other pages. @param {{me: Me, cluster: Cluster, pathname: string}} props */
function ActivityTabs({ me, cluster, pathname }) {
  const tabs = listActivity(me, cluster).map(([name, rest]) => ({ name, href: path`/clusters/${cluster.id}` + rest }))
  const current = tabs.find(({ href }) => href === pathname)
  return current && html`<${Tabs} label="Activity" current=${current.name} tabs=${tabs} />`
}

/** Ctrl K opens the assistant, which is loaded then, and gives it the focus. Closing gives the focus back. */
function useAssistant() {
  const [calls, setCalls] = useState(0)
  const state = useRef({ used: false, opener: /** @type {Element | null} */ (null) }).current
  function open() {
    if (!document.activeElement?.closest(".assistant")) state.opener = document.activeElement
    state.used = true
    setCalls((count) => count + 1)
  }
  function close() {
    setCalls(0)
    if (state.opener instanceof HTMLElement) state.opener.focus()
  }
  useLayoutEffect(() => {
    /** @param {KeyboardEvent} event */
    function press(event) {
      const isKey = event.key?.toLowerCase() === "k" && (event.ctrlKey || event.metaKey) && !event.shiftKey && !event.altKey
      // A shell and an editor have their own use for it.
      if (!isKey || event.defaultPrevented || document.querySelector("dialog[open]")) return
      event.preventDefault()
      open()
    }
    addEventListener("keydown", press)
    return () => removeEventListener("keydown", press)
  }, [])
  return { calls, used: state.used, open, close }
}

/** @param {{me: Me}} props */
function Frame({ me }) {
  const { pathname, query } = useLocation()
  const list = useApi("/clusters", { query: { limit: 5000 } })
  const main = useRef(/** @type {HTMLElement | null} */ (null))
  const shown = useRef(pathname)
  const assistant = useAssistant()
  const dock = useDock()
  const [named, showCluster] = useState("") // the cluster of a run, whose address has none
  useEffect(() => {
    addEventListener("clusters-changed", list.reload)
    return () => removeEventListener("clusters-changed", list.reload)
  }, [])
  useEffect(() => {
    if (shown.current !== pathname) main.current?.focus() // so that screen readers and Tab start on the new page
    shown.current = pathname
  }, [pathname])

  const pattern = Object.keys(PAGES).find((each) => match(each, pathname))
  const params = (pattern && match(pattern, pathname)) || {}
  /** @type {Cluster[]} */
  const clusters = list.data?.items ?? []
  const cluster = clusters.find(({ id, name }) => id === params.cluster || (params.run && name === named))
  const { home, closed } = useReach(me, cluster?.id ?? "", query.namespace)
  const offered = useMemo(() => cluster && { ...cluster, closed }, [cluster, closed.join()])
  const startsAtHome = cluster && pattern && HOME_PAGES.includes(PAGES[pattern]) && !query.namespace
  if (startsAtHome && home) query.namespace = home
  let content = html`<${NotFound} what=${pattern ? "cluster" : "page"} />`
  if (READ_ONLY && pattern && WRITING_PAGES.includes(PAGES[pattern])) {
    content = html`<${Header} title="Read-only" />
      <${Empty} title="This server changes nothing.">It was started with <code>--read-only</code>.<//>`
  } else if (cluster && params.cluster && !hasSection(me, cluster, findSection(pathname))) {
    content = html`<${Header} title=${cluster.name} />
      <${Empty} title="This page is for clusters that sloth created."><a href=${path`/clusters/${cluster.id}`}>Open the overview</a><//>`
  } else if (startsAtHome && home === undefined && !me.owner) {
    content = html`<${Loading} />`
  } else if (pattern && (cluster || !params.cluster)) {
    content = html`<${Page} key=${pathname} name=${PAGES[pattern]} ...${{ me, cluster, params, query, home, showCluster }} />`
  } else if (pattern && !list.data) {
    content = list.failure ? html`<${Failed} failure=${list.failure} retry=${list.reload} />` : html`<${Loading} />`
  }
  return html`<a class="skip" href="#main">Skip to content</a>
    <${Menu} ...${{ me, clusters, cluster: offered }} onAsk=${assistant.open} />
    <div class="workspace">
      <main id="main" tabindex="-1" ref=${main}>
        ${me.notice && pathname === "/" && html`<p class="notice warning">${me.notice}</p>`}
        ${offered && html`<${ActivityTabs} me=${me} cluster=${offered} pathname=${pathname} />`}${content}
      </main>
      ${dock.panes.length > 0 && html`<${Page} folder="streams" name="dock-panel" clusters=${clusters} />`}
    </div>
    ${
      assistant.used &&
      html`<${Page} key=${`assistant ${cluster?.id}`} folder="assistant" name="panel" ...${{ me, cluster: offered, clusters, home }}
        calls=${assistant.calls} onClose=${assistant.close} />`
    }`
}

function App() {
  const me = useApi("/me")
  const { pathname, query } = useLocation()
  useEffect(() => {
    if (!me.data || me.failure) return
    addEventListener("logged-out", me.reload)
    return () => removeEventListener("logged-out", me.reload)
  }, [me.data, me.failure])
  if (me.data && me.failure?.status !== 401) return html`<${Frame} me=${me.data} />`
  if (me.failure && pathname === "/api/docs") return html`<main><${Page} key="docs" name="api-docs" query=${query} /></main>`
  // A provider that fails to refresh may never do so again; a new log-in is the way out.
  const needsLogin = me.failure?.status === 401 || me.failure?.problems[0].code === "web/oidc"
  if (needsLogin) return html`<main class="alone"><${Page} folder="login" name="login" /></main>`
  return html`<main class="alone">${me.failure ? html`<${Failed} failure=${me.failure} retry=${me.reload} />` : html`<${Loading} />`}</main>`
}

/** When the focused element disappears, such as a button that has done its work, the section around it takes the focus. */
function keepFocus() {
  let around = /** @type {EventTarget[]} */ ([])
  addEventListener("focusin", (event) => (around = event.composedPath()))
  new MutationObserver(() => {
    const [focused, ...parents] = around.filter((each) => each instanceof HTMLElement)
    if (focused?.isConnected !== false || document.activeElement !== document.body) return
    const section = parents.find((each) => each.isConnected && each.matches("section, main, dialog, [tabindex]"))
    if (!section?.hasAttribute("tabindex")) section?.setAttribute("tabindex", "-1")
    section?.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}

// The ticket is in the fragment, which browsers send to no server.
const readTicket = () => new URLSearchParams(location.hash.slice(1)).get("ticket")
addEventListener("hashchange", () => readTicket() && location.reload()) // pasted into an open tab
const ticket = readTicket()
if (ticket) {
  history.replaceState(null, "", location.pathname + location.search)
  await request("POST", "/session", { body: { ticket } }).catch(() => {})
}
addEventListener("click", followLink)
keepFocus()
render(html`<${App} />`, document.body)
