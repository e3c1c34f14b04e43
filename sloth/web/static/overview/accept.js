// Accepting a warning, and taking that back.
import { path, request, useAction, useApi } from "../lib/api.js"
import { Dialog, Failed } from "../lib/parts.js"
import { html, useState } from "../vendor/ui.js"

/** @typedef {{reason: string, by: string, until: string}} Acceptance */
/** @typedef {{cluster: string, source: string, namespace?: string, onChange: () => void}} Place */

/** Returns the place if the user may accept warnings. @param {Place} place */
export function useAccepting(place) {
  const query = { namespace: "kube-system", name: "sloth-accepted-warnings" }
  const { data } = useApi(path`/clusters/${place.cluster}/actions/configmaps`, { query })
  return data?.actions.includes("edit") ? place : undefined
}

/** @param {Acceptance} acceptance */
export const describeAcceptance = ({ by, until, reason }) => `Accepted by ${by} until ${until}: ${reason}`

/** @param {{place: Place, ids: string[], title: string, accepted: boolean}} props */
export function AcceptButton({ place: { cluster, source, namespace, onChange }, ids, title, accepted }) {
  const [asking, setAsking] = useState(false)
  const address = path`/clusters/${cluster}/acceptances`
  const { run, busy, failure } = useAction(async (/** @type {unknown} */ reason) => {
    if (accepted) for (const id of ids) await request("DELETE", `${address}/${id}`)
    else await request("POST", address, { query: { namespace }, body: { ids, source, reason } })
    setAsking(false)
    onChange()
  })
  if (accepted) {
    return html`<button type="button" disabled=${busy} aria-label="Warn again: ${title}" onClick=${run}>Warn again</button>
      <${Failed} failure=${failure} />`
  }
  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  function submit(event) {
    event.preventDefault()
    run(new FormData(event.target).get("reason"))
  }
  return html`<button type="button" aria-label="Accept: ${title}" onClick=${() => setAsking(true)}>Accept…</button>
    ${
      asking &&
      html`<${Dialog} title="Accept this warning" onClose=${() => setAsking(false)}>
        <form class="stack" onSubmit=${submit}>
          <p>${title}</p>
          <p class="soft">It is set aside for the whole team. It returns when it gets worse, or after 90 days.</p>
          <label class="field">Reason <input name="reason" required maxlength="300" autocomplete="off" /></label>
          <${Failed} failure=${failure} />
          <div class="actions">
            <button type="button" onClick=${() => setAsking(false)}>Cancel</button>
            <button type="submit" class="primary" disabled=${busy}>Accept</button>
          </div>
        </form>
      <//>`
    }`
}
