// The facts that the list of applications and an application's page both show.
import { path, useApi } from "../lib/api.js"
import { Ago, loadStyle, Status } from "../lib/parts.js"
import { useRights } from "../lib/rights.js"
import { VerdictWords } from "../overview/verdict.js"
import { html } from "../vendor/ui.js"

await loadStyle("styles/applications.css")

/** @param {unknown} text */
export const drawSoft = (text) => html`<span class="soft">${text}</span>`

/** @param {{text: string, url: string}} address */
export const drawAddress = ({ text, url }) =>
  url ? html`<a href=${url} target="_blank" rel="noopener noreferrer">${text}</a>` : text

/** @param {{verdict: any, no_verdict: string, parts: unknown[]}} application */
export function drawVerdict({ verdict, no_verdict: reason, parts }) {
  if (verdict) return html`<${VerdictWords} verdict=${verdict} />`
  const words = parts.length ? "Not checked" : "Only data is left"
  return html`<span title=${reason}><${Status} tone="neutral">${reason ? words : "Checking…"}<//></span>`
}

/** @param {{deployed: string | null}} application */
export const drawLastDeploy = ({ deployed }) => (deployed ? html`<${Ago} time=${deployed} />` : drawSoft("unknown"))

/** Returns a function that says when all data of an application was last in a usable backup. @param {string} cluster */
export function useLastBackup(cluster) {
  const mayList = useRights(cluster)("list", "backups")
  const { data, failure } = useApi(mayList ? path`/clusters/${cluster}/backups` : null, { every: 60 })
  /** @type {{volumes: string[], taken: string}[]} */
  const usable = data?.items.filter((/** @type {any} */ { problem, superseded }) => !problem && !superseded)
  /** @param {{claims: string[], shared_claims: string[], unread: string[]}} application */
  return ({ claims, shared_claims: shared, unread }) => {
    const all = [...claims, ...shared]
    if (!all.length) return drawSoft(unread.includes("persistentvolumeclaims") ? "unknown" : "no data")
    if (!usable)
      return mayList && !failure ? drawSoft("checking…") : html`<span class="soft" title=${failure?.message}>unknown</span>`
    const times = all.flatMap((claim) => usable.find(({ volumes }) => volumes.includes(claim))?.taken ?? [])
    if (times.length < all.length) return html`<${Status} tone="warning">${times.length ? "incomplete" : "none"}<//>`
    return html`<${Ago} time=${times.toSorted()[0]} />`
  }
}
