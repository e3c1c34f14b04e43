// The fields of a new cluster.
import { useApi } from "../lib/api.js"
import { formatBytes } from "../lib/format.js"
import { markCode } from "../lib/parts.js"
import { html } from "../vendor/ui.js"

/** @typedef {[string | number, string]} Option value and label */

/** @type {Option[]} */
const CONTROL = [
  [1, "1: no high availability"],
  [3, "3: survives the loss of one"],
  [5, "5: survives the loss of two"],
]

/** A cloud's sizes and prices at the form's location. @param {any} form @param {boolean} allowed */
export const usePrices = ({ provider, location, size }, allowed) =>
  useApi(allowed && location && size ? "/specs/prices" : null, { query: { provider, location, size } })

/** The managed service that the form has chosen, if any. @param {any} form @param {any} choices */
export const findService = (form, choices) => choices.services.find((/** @type {any} */ { name }) => name === form.distribution)

/** @param {{form: any, choices: any, prices: any, disabled: boolean, onChange: (form: object) => void}} props */
export function Fields({ form, choices, prices, disabled, onChange }) {
  /** @param {string} name @param {string} value */
  const set = (name, value) => onChange({ ...form, [name]: typeof form[name] === "number" ? Number(value) : value })
  /** @param {string} label @param {string} name @param {Option[]} options @param {(value: string) => void} [choose] */
  const select = (
    label,
    name,
    options,
    choose = (value) => set(name, value),
  ) => html`<label class="field ${name === "provider" || name === "distribution" ? "whole" : ""}">${label}
    <select value=${form[name]} onChange=${(/** @type {any} */ { target }) => choose(target.value)}>
      ${options.map(([value, text]) => html`<option value=${value}>${text}</option>`)}
    </select></label>`
  /** Any text, with suggestions: a price list may lack what the account can have.
   * @param {string} label @param {"location" | "size"} name @param {Option[]} options */
  const suggest = (label, name, options) => html`<label class="field">${label}
    <input list="${name}s" defaultValue=${form[name]} key=${`${form.provider} ${findService(form, choices)?.name}`} onChange=${(/** @type {any} */ { target }) => set(name, target.value)} />
    <datalist id="${name}s">${options.map(([value, text]) => html`<option value=${value}>${text}</option>`)}</datalist></label>`
  /** @param {string} provider */
  function chooseProvider(provider) {
    const { location, size } = choices.providers.find((/** @type {any} */ { name }) => name === provider)
    const distribution = findService(form, choices) ? "kubeadm" : form.distribution
    onChange({ ...form, provider, distribution, location: location || undefined, size: size || undefined, control: size ? 3 : 1 })
  }
  /** A managed service brings its cloud. @param {string} distribution */
  function chooseDistribution(distribution) {
    const { provider, location, size } = findService({ distribution }, choices) ?? form
    onChange({ ...form, distribution, provider, location, size })
  }
  /** @param {string} distribution @returns {Option} */
  function describeDistribution(distribution) {
    const service = findService({ distribution }, choices)
    return [distribution, service ? `${distribution}: ${service.about} runs the control plane` : distribution]
  }
  /** @param {{name: string, summary: string, tested: string, default: string[]}} addon */
  function drawAddon({ name, summary, tested, default: defaults }) {
    const always = defaults.includes(form.distribution)
    const others = form.addons.filter((/** @type {string} */ each) => each !== name)
    const checked = others.length < form.addons.length
    return html`<label class="run-check"><input type="checkbox" checked=${always || checked} disabled=${always}
      onChange=${() => onChange({ ...form, addons: checked ? others : [...others, name] })} />
      <span>${name} <span class="soft">${markCode(summary)}. In sloth's tests: ${tested}</span></span></label>`
  }
  /** @param {any} size @returns {Option} */
  const describeSize = ({ name, cpus, memory, price }) => [
    name,
    `${cpus ? `${cpus} CPUs, ${formatBytes(memory * 2 ** 20)}, ` : ""}${price.toFixed(2)} ${prices.currency} a month`,
  ]
  /** @param {string[]} [names] @returns {Option[]} */
  const plain = (names = []) => names.map((name) => [name, name])
  const providers = choices.providers.map((/** @type {any} */ { name, about }) => [name, `${name}: ${about}`])
  return html`<fieldset disabled=${disabled} aria-label="Cluster">
    <label class="field whole">Name
      <input value=${form.name} spellcheck=${false} onInput=${(/** @type {any} */ { target }) => set("name", target.value)} /></label>
    ${select("Provider", "provider", providers, chooseProvider)}
    ${select("Distribution", "distribution", choices.distributions.map(describeDistribution), chooseDistribution)}
    ${form.provider !== "local" && [suggest("Location", "location", plain(prices?.locations)), suggest("Size", "size", prices?.sizes.map(describeSize) ?? [])]}
    ${!findService(form, choices) && select("Control-plane nodes", "control", CONTROL)}
    <label class="field">Workers
      <input type="number" min="0" max="99" defaultValue=${form.workers} onInput=${(/** @type {any} */ { target }) => set("workers", target.value)} /></label>
    ${
      form.provider !== "local" &&
      !findService(form, choices) &&
      html`<label class="run-check whole"><input type="checkbox" checked=${form.http_ports}
        onChange=${() => onChange({ ...form, http_ports: !form.http_ports })} />
        <span>Open ports 80 and 443 <span class="soft">to everybody, for an ingress controller</span></span></label>`
    }
    <details class="whole"><summary>Addons${form.addons.length > 0 && `: ${form.addons.join(", ")}`}</summary>
      <div class="addon-choices">${choices.addons.map(drawAddon)}</div></details>
  </fieldset>`
}
