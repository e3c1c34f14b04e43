// The applications, objects and kinds that Ctrl K finds as one types.
import { path, request } from "../lib/api.js"
import { applicationLink, listLink, objectLink } from "../lib/router.js"
import { recallNamespace } from "../tables/namespaces.js"
import { spellPlural } from "../tables/pins.js"
import { useEffect, useState } from "../vendor/ui.js"
import { dropVerb } from "./places.js"

/** @typedef {{title: string, about?: string, address: string}} Place */
/** @typedef {{text: string, places: Place[], note: string, loading?: boolean}} Found */

const PAUSE = 60 // milliseconds after the last key
const POLL = 500 // milliseconds, while the server reads names
// Sentences are not sent: they may hold a password, and proxies log addresses.
const NAMES = /^[^\s=?"']{0,253}(\s+[^\s=?"']{1,63}){0,2}$/
const FRESH = 20_000 // milliseconds for which the list of applications is kept
const MOST_APPLICATIONS = 5
const TABS = new Map(
  Object.entries({ logs: "logs", variables: "variables", versions: "versions", deploys: "versions", backups: "data" }),
)

let listed = { cluster: "", at: 0, items: Promise.resolve(/** @type {any[]} */ ([])) }

/** The list of the Applications page, which is read once for many keys. @param {string} cluster */
function listApplications(cluster) {
  if (listed.cluster !== cluster || Date.now() - listed.at > FRESH) {
    const items = request("GET", path`/clusters/${cluster}/applications`).then((page) => page.items)
    listed = { cluster, at: Date.now(), items }
  }
  return listed.items
}

/** The applications in which each word begins the name, a domain, the version or a part. A further word may name a tab.
 * @param {string} cluster @param {string} text @returns {Promise<(Place & {isNamed: boolean})[]>} */
async function findApplications(cluster, text) {
  const typed = text.replace(/^https?:\/\/|\/$/g, "").split(/\s+/)
  const tab = typed.length > 1 ? typed.map((word) => TABS.get(word)).find(Boolean) : undefined
  const words = typed.filter((word) => !tab || TABS.get(word) !== tab)
  /** @param {string[]} terms */
  const matches = (terms) => words.every((word) => terms.some((term) => term.toLowerCase().startsWith(word)))
  const places = (await listApplications(cluster)).flatMap(({ name, namespace, version, addresses, parts }) => {
    const names = [name, ...addresses.map((/** @type {any} */ each) => each.text)]
    if (!matches([...names, version, ...parts.flatMap((/** @type {any} */ each) => [each.process, each.role])])) return []
    const about = ["Application", version, names[1]].filter(Boolean).join(", ")
    const address = applicationLink(cluster, name, namespace, tab ?? "")
    return { title: tab ? `${name}: ${tab}` : name, about, address, isNamed: matches(names) }
  })
  return places.sort((one, other) => one.title.length - other.title.length).slice(0, MOST_APPLICATIONS)
}

/** A failure becomes the note. @param {string} cluster @param {string} text @param {AbortSignal} signal @returns {Promise<Found>} */
export async function search(cluster, text, signal) {
  const query = { text: dropVerb(text), namespace: recallNamespace(cluster) }
  if (!cluster || !NAMES.test(query.text)) return { text, places: [], note: "" }
  try {
    const [{ kinds, objects, more, loading, unread }, applications] = await Promise.all([
      request("GET", path`/clusters/${cluster}/search`, { query, signal }),
      query.text ? findApplications(cluster, query.text).catch(() => null) : [],
    ])
    if (!applications) unread.unshift("applications")
    const tables = kinds.map((/** @type {any} */ { resource, kind }) => ({
      title: `Go to ${spellPlural(resource, kind)}`,
      about: resource.split(".").slice(1).join("."),
      address: listLink(cluster, resource),
    }))
    const pages = objects.map((/** @type {any} */ { resource, kind, namespace, name }) => ({
      title: name,
      about: namespace ? `${kind} in ${namespace}` : kind,
      address: objectLink(cluster, resource, name, namespace),
    }))
    const notes = [
      loading && "Reading names…",
      more && "There are more: add a kind or a namespace.",
      unread.length && `Not searched: ${unread.slice(0, 3).join(", ")}${unread.length > 3 ? " and more" : ""}.`,
    ]
    // `web` means the Deployment, not the kinds of webhooks.
    const exact = kinds.filter((/** @type {any} */ kind) => kind.exact).length
    // Every application has a part `web`, so an object with that name comes first.
    const [named, others] = [true, false].map((wanted) => applications?.filter(({ isNamed }) => isNamed === wanted) ?? [])
    const places = tables.toSpliced(exact, 0, ...named, ...pages, ...others)
    return { text, places, note: notes.filter(Boolean).join(" "), loading }
  } catch (error) {
    return { text, places: [], note: `Objects were not searched: ${/** @type {Error} */ (error).message}.` }
  }
}

/** The last answer, which may be for an earlier text. An empty text makes the server read names ahead.
 * @param {string} cluster @param {string} text @param {boolean} open */
export function useSearch(cluster, text, open) {
  const [found, setFound] = useState(/** @type {Found} */ ({ text: "", places: [], note: "" }))
  useEffect(() => {
    if (!text) setFound({ text, places: [], note: "" })
    if (!open) return
    const stop = new AbortController()
    let timer = setTimeout(ask, PAUSE)
    async function ask() {
      const answer = await search(cluster, text, stop.signal)
      if (stop.signal.aborted || !text) return
      setFound(answer)
      if (answer.loading) timer = setTimeout(ask, POLL)
    }
    return () => {
      stop.abort()
      clearTimeout(timer)
    }
  }, [cluster, text, open])
  return found
}
