// The dialog that stores a connection to a cluster that sloth did not create.
import { request, useAction } from "../lib/api.js"
import { Dialog, Failed } from "../lib/parts.js"
import { html, useState } from "../vendor/ui.js"

const WAYS = ["Address and token", "Kubeconfig"]
// Spell checkers may send a field's text to a service.
const PLAIN = { spellcheck: false, autocomplete: "off", autocapitalize: "off" }

const AddressFields = () => html`<label class="field">Address
    <input name="server" type="url" required placeholder="https://api.example.com:6443" ...${PLAIN} />
  </label>
  <label class="field">Token <input name="token" type="password" required ...${PLAIN} /></label>
  <label class="field">Certificate authority
    <textarea name="ca" rows="3" placeholder="-----BEGIN CERTIFICATE-----" ...${PLAIN}></textarea>
    <small>Leave it empty if the server has a publicly trusted certificate.</small>
  </label>`

const KubeconfigFields = () => html`<label class="field">Content
    <textarea name="kubeconfig" rows="8" required ...${PLAIN}></textarea>
    <small>The output of <code>kubectl config view --minify --flatten</code>. Commands and file paths are refused.</small>
  </label>
  <label class="field">Context <input name="context" placeholder="its current one" ...${PLAIN} /></label>`

/** @param {{onAdded: () => void, onClose: () => void}} props */
export function AddConnection({ onAdded, onClose }) {
  const [way, setWay] = useState(WAYS[0])
  const add = useAction(async (/** @type {HTMLFormElement} */ form) => {
    const { way: _, check, ...fields } = Object.fromEntries(new FormData(form))
    await request("POST", "/clusters", { body: { ...fields, check: Boolean(check) } })
    onClose()
    onAdded()
  })
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  function submit(event) {
    event.preventDefault()
    if (!add.busy) add.run(event.currentTarget)
  }
  return html`<${Dialog} title="Add a connection" onClose=${onClose}>
    <form class="stack connection" onSubmit=${submit}>
      <label class="field">Name
        <input name="name" required maxlength="128" pattern=${"[A-Za-z0-9]([A-Za-z0-9._\\-]*[A-Za-z0-9])?"}
          title="Letters and digits, with dots, hyphens or underscores between them" ...${PLAIN} />
      </label>
      <div class="actions choice" role="radiogroup" aria-label="Connect with">
        ${WAYS.map((each) => html`<label><input type="radio" name="way" checked=${each === way} onChange=${() => setWay(each)} /> ${each}</label>`)}
      </div>
      ${[AddressFields, KubeconfigFields].map((Fields, at) => html`<fieldset class="stack" disabled=${way !== WAYS[at]}><${Fields} /></fieldset>`)}
      <label><input type="checkbox" name="check" defaultChecked /> Check that the cluster responds</label>
      <p class="soft">The connection is stored on this machine, encrypted.</p>
      <${Failed} failure=${add.failure} />
      <div class="actions">
        <button type="button" onClick=${onClose}>Cancel</button>
        <button type="submit" class="primary" aria-disabled=${add.busy}>${add.busy ? "Connecting…" : "Add"}</button>
      </div>
    </form>
  <//>`
}
