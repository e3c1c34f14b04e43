// The form for an application's variables, memory and CPU. It sends only what was changed, and the server edits the spec.
import { useDraft } from "../changes/drafts.js"
import { path, request, useApi } from "../lib/api.js"
import { Loaded, loadStyle } from "../lib/parts.js"
import { PlanDialog } from "../objects/ask.js"
import { html, useState } from "../vendor/ui.js"

await loadStyle("styles/application-forms.css")

/** @typedef {{name: string, source: string, value: string}} Variable */
/** @typedef {{worker: string, variables: Variable[], resources: Record<string, string>}} Process */
/** `saved` is missing for a new variable. @typedef {{key: number | string, name: string, value: string, saved?: Variable, isRemoved?: boolean}} Row */
/** @typedef {{rows: Row[], amounts: Record<string, string>}} Edits */

const NAME = "[A-Za-z_][\\-.A-Za-z0-9_]*"
const SIZE = "[0-9]+(\\.[0-9]+)?[MG]i?"
const RESOURCES = [
  { key: "memory", label: "Reserved memory", pattern: SIZE, about: "Such as 512Mi or 2Gi." },
  { key: "memoryLimit", label: "Memory limit", pattern: SIZE, about: "A pod that uses more is killed. Empty: no limit." },
  { key: "cpu", label: "Reserved CPU", pattern: "[0-9]+(m|\\.[0-9]+)?", about: "Such as 250m or 2." },
]
/** @type {Edits} */
const NO_EDITS = { rows: [], amounts: {} }
let lastKey = 0

/** Shows the plan of a change, and carries it out.
 * @param {{cluster: string, name: string, namespace: string, change: object, onDone?: () => void, onClose: () => void}} props */
export function SettingsDialog({ cluster, name, namespace, change, onDone, onClose }) {
  const address = path`/clusters/${cluster}/applications/${name}/settings`
  const plan = () => request("POST", address, { query: { namespace }, body: change })
  return html`<${PlanDialog} title=${`Change the settings of ${name}`} verb="Save" isSlow ...${{ cluster, plan, onDone, onClose }} />`
}

/** @param {Edits} edits */
const isTyped = ({ rows, amounts }) => rows.length + Object.keys(amounts).length > 0

/** @param {Row} row */
const isChanged = ({ saved, value, isRemoved }) => isRemoved || !saved || value !== saved.value

/** @param {{row: Row, isTaken: boolean, mayChange: boolean, onChange: (row?: Row) => void}} props */
function VariableRow({ row, isTaken, mayChange, onChange }) {
  const { name, value, saved, isRemoved } = row
  /** @param {"name" | "value"} field */
  const change =
    (field) =>
    (/** @type {{target: HTMLInputElement}} */ { target }) =>
      onChange({ ...row, [field]: target.value })
  const check = (/** @type {HTMLInputElement | null} */ input) =>
    input?.setCustomValidity(isTaken ? `${name} is listed twice.` : "")
  let shown = html`<textarea aria-label=${`Value of ${name || "the new variable"}`} rows=${Math.min(value.split("\n").length, 8)}
    value=${value} readOnly=${!mayChange} disabled=${isRemoved} autocapitalize="off" spellcheck=${false} onInput=${change("value")} />`
  if (saved?.source === "hidden") shown = html`<span class="soft">Hidden, because it looks like a secret</span>`
  if (saved?.source === "reference") shown = html`<span class="soft">A reference${value && ` to the ${value}`}</span>`
  const verb = isRemoved ? "Keep" : "Remove"
  return html`<li class=${isRemoved ? "removed" : ""}>
    ${
      saved
        ? html`<code>${name}</code>`
        : html`<input aria-label="Name of the new variable" placeholder="NAME" required pattern=${NAME} value=${name} ref=${check}
            autocapitalize="off" autocomplete="off" spellcheck=${false} onInput=${change("name")} />`
    }
    ${shown}
    ${
      mayChange &&
      saved?.source !== "reference" &&
      html`<button type="button" aria-label=${`${verb} ${name}`} onClick=${() => onChange(saved && { ...row, isRemoved: !isRemoved })}>${verb}</button>`
    }
  </li>`
}

/** @param {{view: import("./view.js").View, process: Process, children?: unknown}} props */
function ProcessForm({ view, process, children }) {
  const { me, cluster, application, address } = view
  const { worker } = process
  const mayChange = view.mayChange && !me.demo
  // Only the changes are kept, so that a draft never undoes what somebody else has saved meanwhile.
  const [draft = NO_EDITS, setDraft] = useDraft(`settings of ${address} ${application.namespace} ${worker}`, isTyped)
  const [isAsking, setAsking] = useState(false)
  const current = process.variables.map((saved) => ({ ...saved, key: saved.name, saved }))
  const rows = [...new Map([...current, ...draft.rows].map((row) => [row.key, row])).values()]
  const amounts = { ...process.resources, ...draft.amounts }
  /** @param {Row[]} next */
  const setRows = (next) => setDraft({ ...draft, rows: next.filter(isChanged) })
  /** @param {string} key @param {string} amount */
  function setAmount(key, amount) {
    const { [key]: _, ...others } = draft.amounts
    setDraft({ ...draft, amounts: amount === process.resources[key] ? others : { ...others, [key]: amount } })
  }
  const variables = draft.rows.map(({ name, value, isRemoved }) => [name, isRemoved ? null : value])
  const resources = Object.entries(draft.amounts).map(([key, amount]) => [key, amount || null])
  const change = { worker, variables: Object.fromEntries(variables), resources: Object.fromEntries(resources) }
  const add = () => setRows([...rows, { key: ++lastKey, name: "", value: "" }])
  /** @param {Row} row */
  const drawRow = (row) => html`<${VariableRow} key=${row.key} row=${row} mayChange=${mayChange}
    isTaken=${rows.some((other) => other !== row && other.name === row.name)}
    onChange=${(/** @type {Row | undefined} */ next) => setRows(rows.flatMap((each) => (each === row ? (next ?? []) : each)))} />`
  /** @param {typeof RESOURCES[0]} resource */
  const drawResource = ({ key, label, pattern, about }) => html`<label class="field">${label}
    <input value=${amounts[key]} pattern=${amounts[key] === process.resources[key] ? undefined : pattern} required=${key !== "memoryLimit"}
      readOnly=${!mayChange} autocapitalize="off"
      onInput=${(/** @type {{target: HTMLInputElement}} */ { target }) => setAmount(key, target.value.trim())} />
    <small>${about}</small>
  </label>`
  /** @param {SubmitEvent} event */
  function submit(event) {
    event.preventDefault()
    setAsking(true)
  }
  const title = worker ? `Worker ${worker}` : "Site, workers and jobs"
  return html`<form class="card settings" aria-label=${title} onSubmit=${submit}>
      <h2>${title}</h2>
      ${worker && html`<p class="soft">The worker also gets the variables of the site.</p>`}
      ${rows.length > 0 && html`<ul aria-label="Variables">${rows.map(drawRow)}</ul>`}
      ${mayChange && html`<div class="actions"><button type="button" onClick=${add}>Add a variable</button></div>`}
      ${children}
      <div class="resources">${RESOURCES.map(drawResource)}</div>
      ${
        mayChange &&
        html`<div class="actions"><button type="submit" class="primary" disabled=${!isTyped(draft)}>Save…</button>
          ${isTyped(draft) && html`<button type="button" onClick=${() => setDraft()}>Discard the edits</button>`}</div>`
      }
    </form>
    ${
      isAsking &&
      html`<${SettingsDialog} cluster=${cluster.id} name=${application.name} namespace=${application.namespace} change=${change}
        onDone=${() => setDraft()} onClose=${() => setAsking(false)} />`
    }`
}

/** @param {{names: string[] | null}} props */
const SecretNames = ({ names }) => html`<p class="soft">
  Secret variables belong in the entry's <code>envFile</code> or <code>secrets</code>.${" "}
  ${names === null && "You may not list their names."}
  ${Boolean(names?.length) && html`These are set there: <code>${names?.join(", ")}</code>.`}
</p>`

/** The settings are read once, so that nothing replaces what is being typed. @param {import("./view.js").View} view */
export function Variables(view) {
  const settings = useApi(`${view.address}/settings`, { query: { namespace: view.application.namespace } })
  /** @param {{processes: Process[], secret_names: string[] | null}} data */
  const draw = ({ processes, secret_names: names }) =>
    processes.map(
      (process) => html`<${ProcessForm} key=${process.worker} view=${view} process=${process}>
        ${!process.worker && html`<${SecretNames} names=${names} />`}
      <//>`,
    )
  return html`<${Loaded} from=${settings}>${draw}<//>`
}
