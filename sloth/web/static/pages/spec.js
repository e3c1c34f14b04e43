// A cluster's spec in the editor, then its plan.
import { useDraft } from "../changes/drafts.js"
import { path, request, useApi } from "../lib/api.js"
import { Editor } from "../lib/editor.js"
import { Failed, Header, Loaded, loadStyle, Tabs } from "../lib/parts.js"
import { useAnswer } from "../runs/answer.js"
import { PreviewDialog, RunButton } from "../runs/start.js"
import { Unapplied } from "../runs/unapplied.js"
import { html, useState } from "../vendor/ui.js"

await loadStyle("styles/spec.css")

/** @typedef {{file: string, version: string, text: string}} FileText */
/** @typedef {{files: FileText[], editable: string[], ruled_by_git: boolean}} Spec */

/** @type {Record<string, string>} */
const TONES = { "+": "good", "-": "bad" }

/** @param {string} line of a unified diff */
const drawLine = (line) =>
  line.startsWith("@@")
    ? html`<div class="soft">line ${/\+(\d+)/.exec(line)?.[1]}</div>`
    : html`<div class=${TONES[line[0]]}>${line}</div>`

/** @param {{notes: string[], warnings: string[], diff: string[]}} props */
const Changes = ({ notes, warnings, diff }) => html`
  ${diff.length > 0 && html`<div class="spec-diff" role="region" aria-label="Your edit" tabindex="0">${diff.map(drawLine)}</div>`}
  ${notes.map((note) => html`<p class="soft run-note">${note}</p>`)}
  ${warnings.map((warning) => html`<p class="notice warning run-note">${warning}</p>`)}`

/** @param {Spec} spec @param {FileText} saved @param {boolean} owner */
function listHints({ files, editable, ruled_by_git }, saved, owner) {
  if (!editable.length) return ["Git rules this cluster. Change its spec in the repository."]
  if (!editable.includes(saved.file)) return ["Other clusters may share this file. Put your edit into the last one."]
  return [
    ruled_by_git ? "Git rules this cluster, so an edit becomes a pull request." : "The file is saved when you confirm the plan.",
    files.length > 1 && "Later files override earlier ones. A plan covers your edit of this file only.",
    saved.text.includes("(withheld-") && "Secrets are shown as (withheld-N). Leave that in place, and the file keeps the secret.",
    !owner &&
      "You can change pools, the backup schedule, exceptions of the scan and plain addons. The rest is for the server's owner.",
    !owner && saved.text.includes("(withheld-") && "Beside these secrets, you can change only numbers and switches.",
  ].filter(Boolean)
}

/** @param {{cluster: string, owner: boolean, spec: Spec, saved: FileText, reload: () => void}} props */
function FileEditor({ cluster, owner, spec, saved, reload }) {
  const address = path`/clusters/${cluster}/spec`
  const [kept, setDraft] = useDraft(`${address} ${saved.file}`, (/** @type {FileText} */ _) => true)
  const [earlier = [], setEarlier] = useDraft(`${address} earlier ${saved.file}`, (/** @type {string[]} */ _) => true)
  const [planning, setPlanning] = useState(false)
  const draft = kept?.text === saved.text ? undefined : kept // as after its pull request was merged
  const shown = draft ?? saved // each version gets a new editor, or Undo would overwrite it with the one before
  const outdated = draft && draft.version !== saved.version
  const checked = useAnswer(`${address}/validate`, draft && !outdated ? draft : null)
  const editable = spec.editable.includes(saved.file)
  const state = useApi(address, { every: 10 })

  /** @param {string} text */
  const type = (text) => setDraft(text === saved.text ? undefined : { ...shown, text })
  function startOver() {
    if (draft) setEarlier([draft.text, ...earlier])
    setDraft()
  }
  function forget() {
    setDraft()
    setEarlier()
  }
  function closePlan() {
    setPlanning(false)
    reload()
  }

  const conflict = html`<div class="notice warning" role="alert">
    <p>The file was changed after you opened it. Load it and repeat your edit; your text stays beside it.</p>
    <button type="button" onClick=${startOver}>Load the changed file</button></div>`
  const verdict = checked.failure
    ? html`<${Failed} failure=${checked.failure} />`
    : checked.data && html`<${Changes} ...${checked.data} />`
  const unapplied =
    state.data &&
    html`<${Unapplied} ...${state.data}>
      ${!spec.ruled_by_git && html`<${RunButton} cluster=${cluster} verb="up">Apply the spec<//>`}
    <//>`
  return html`<div class="spec">
    <${Editor} key=${shown.version} label="Spec" value=${shown.text} readOnly=${!editable} onChange=${type} />
    <div class="stack">
      ${
        editable &&
        html`<div class="actions">
          <button type="button" class="primary" disabled=${!checked.valid} onClick=${() => setPlanning(true)}>Show the plan</button>
          <button type="button" disabled=${!draft && !earlier.length} onClick=${forget}>Discard the edits</button>
        </div>`
      }
      ${outdated ? conflict : draft && verdict}
      ${!draft && unapplied}
      ${earlier.map((text) => html`<h2>Your earlier text</h2><${Editor} label="Your earlier text" value=${text} readOnly />`)}
      ${listHints(spec, saved, owner).map((hint) => html`<p class="soft">${hint}</p>`)}
    </div>
    ${
      planning &&
      html`<${PreviewDialog} cluster=${cluster} begin=${() => request("POST", `${address}/plans`, { body: draft })}
        onConfirmed=${forget} onClose=${closePlan} />`
    }
  </div>`
}

/** @param {import("../pages.js").PageProps} props */
export default function SpecPage({ me, cluster, query }) {
  const here = path`/clusters/${cluster.id}/spec`
  const from = useApi(`${here}/files`, { every: 10 })
  /** @type {FileText[]} */
  const files = from.data?.files ?? []
  const saved = files[Number(query.file)] ?? files.at(-1)
  const folder = files[0]?.file.replace(/[^/]*$/, "")
  const tabs = files.map(({ file }, index) => ({
    name: file.startsWith(folder) ? file.slice(folder.length) : file,
    href: `${here}?file=${index}`,
  }))
  /** @param {Spec} spec */
  const draw = (spec) => html`
    ${files.length > 1 && html`<${Tabs} label="Files" current=${tabs[files.indexOf(saved)].name} tabs=${tabs} />`}
    <${FileEditor} key=${here + saved.file} cluster=${cluster.id} owner=${me.owner} spec=${spec} saved=${saved} reload=${from.reload} />`
  return html`<${Header} title="Spec" about=${saved && html`<code class="run-note">${saved.file}</code>`} />
    <${Loaded} from=${from}>${draw}<//>`
}
