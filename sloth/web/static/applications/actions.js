// The buttons of an application's page. Each button acts on the whole application, and shows its plan first.
import { Ask } from "../objects/ask.js"
import { buildQuestion, chooseSubject } from "../objects/questions.js"
import { html, useState } from "../vendor/ui.js"

/** @typedef {import("./view.js").Part} Part */
/** @typedef {import("./view.js").View} View */

/** @param {View} view */
export const chooseApplication = ({ subject }) => ({ ...chooseSubject(subject), what: subject.name })

/** @param {{parts: Part[]}} props */
function ScaleFields({ parts }) {
  const [name, setName] = useState(parts[0].name)
  return html`<label class="field" hidden=${parts.length === 1}>Part
      <select name="part" value=${name} onInput=${(/** @type {any} */ { target }) => setName(target.value)}>
        ${parts.map((part) => html`<option value=${part.name}>${part.process}</option>`)}
      </select>
    </label>
    <label class="field">Replicas<input key=${name} type="number" name="replicas" min="0" required
      defaultValue=${parts.find((part) => part.name === name)?.replicas} /></label>`
}

/** @param {View} view */
export function Actions(view) {
  const { namespace, parts } = view.application
  const choice = chooseApplication(view)
  /** @type {Part[]} */
  const processes = parts.filter((/** @type {Part} */ { resource }) => resource === "deployments.apps")
  /** @param {FormData} form */
  function planScale(form) {
    const objects = [{ name: String(form.get("part")), namespace }]
    form.delete("part")
    return buildQuestion("scale", { ...choice, objects }).plan(form)
  }
  const objects = processes.map(({ name }) => ({ name, namespace }))
  return html`${!view.me.demo && ["deploy", "rollback"].map((action) => html`<${Ask} ...${buildQuestion(action, choice)} />`)}
    <${Ask} ...${buildQuestion("restart", { ...choice, objects })} />
    <${Ask} ...${buildQuestion("scale", choice)} plan=${planScale}><${ScaleFields} parts=${processes} /><//>`
}
