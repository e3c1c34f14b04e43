// A new cluster: a form that writes the spec, then its plan and price.
import { useDraft } from "../changes/drafts.js"
import { request, useApi } from "../lib/api.js"
import { Editor } from "../lib/editor.js"
import { formatCount } from "../lib/format.js"
import { Failed, Header, Loaded } from "../lib/parts.js"
import { useAnswer } from "../runs/answer.js"
import { Fields, findService, usePrices } from "../runs/form.js"
import { PreviewDialog } from "../runs/start.js"
import { html, useState } from "../vendor/ui.js"

const FIRST = { name: "my-cluster", provider: "local", control: 1, workers: 2, distribution: "kubeadm", addons: [] }

/** @param {{form: any, service: any, prices: ReturnType<typeof usePrices>}} props */
function Price({ form, service, prices: { data, failure } }) {
  if (form.provider === "local") return html`<p><strong>Free:</strong> the nodes are containers on this machine.</p>`
  const count = (service ? 0 : form.control) + form.workers
  const price = data?.sizes.find((/** @type {any} */ { name }) => name === form.size)?.price
  if (price === undefined) {
    const why = failure ? `: ${failure.problems[0].summary}` : ""
    return html`<p class="soft">No price is known${why}. See the price list of ${form.provider} for ${count} × ${form.size}.</p>`
  }
  return html`<p><strong>${(count * price).toFixed(2)} ${data.currency} a month</strong> for ${formatCount(count, "machine")},${" "}
    without tax, volumes, addresses and traffic.</p>`
}

/** @param {{me: import("../pages.js").Me, choices: any}} props */
function Composer({ me, choices }) {
  const creates = me.owner && !me.demo
  const [form = FIRST, setForm] = useDraft("form of a new cluster", (/** @type {any} */ _) => creates)
  const [edited = null, setEdited] = useDraft("spec of a new cluster", (/** @type {string} */ _) => true)
  const [planning, setPlanning] = useState(false)
  const prices = usePrices(form, creates)
  const service = findService(form, choices)
  const draft = useAnswer("/specs/draft", form)
  const text = edited ?? draft.data?.text ?? ""
  const checked = useAnswer("/specs/validate", creates && (text || edited !== null) ? { text } : null)
  const byHand = edited !== null
  const valid = checked.valid && (byHand || draft.valid)
  const failure = (!byHand && draft.failure) || checked.failure
  const refusal = html`<div class="notice neutral"><p>${me.demo ? "The demo" : "A server for a team"} creates no clusters.${" "}
    Start <code>sloth ui</code> on your own machine, or save this spec as <code>sloth.yaml</code> and run <code>sloth up</code>.</p></div>`
  function forget() {
    setForm()
    setEdited()
  }
  return html`<div class="new-cluster">
    <div class="stack">
      <${Fields} ...${{ form, choices, prices: prices.data, disabled: byHand }} onChange=${setForm} />
      ${
        byHand
          ? html`<div class="notice neutral"><p>You edited the YAML, so the form is off. The plan shows the price.</p>
              <button type="button" onClick=${() => setEdited()}>Discard the edits</button></div>`
          : html`<${Price} form=${form} service=${service} prices=${prices} />
              ${service && html`<p>${service.notes.join("; ")}.</p>`}`
      }
      <${Failed} failure=${failure} />
      ${
        creates
          ? html`<div class="actions"><button type="button" class="primary" disabled=${!valid} onClick=${() => setPlanning(true)}>Show the plan</button></div>
              ${checked.data && !failure && html`<p class="soft">When you confirm the plan, the spec is saved as <code class="run-note">${checked.data.file}</code>.</p>`}`
          : refusal
      }
    </div>
    <${Editor} label="Spec" value=${text} readOnly=${!creates} onChange=${(/** @type {string} */ now) => now !== text && setEdited(now)} />
    ${planning && html`<${PreviewDialog} begin=${() => request("POST", "/specs", { body: { text } })} onConfirmed=${forget} onClose=${() => setPlanning(false)} />`}
  </div>`
}

/** @param {import("../pages.js").PageProps} props */
export default function NewCluster({ me }) {
  return html`<${Header} title="New cluster" about="The form writes the spec. Nothing is created before you have seen the plan." />
    <${Loaded} from=${useApi("/specs/choices")}>${(/** @type {any} */ choices) => html`<${Composer} me=${me} choices=${choices} />`}<//>`
}
