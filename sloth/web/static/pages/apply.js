// Type, paste or upload manifests; see the cluster's dry run; apply it; undo it.

import { useDraft } from "../changes/drafts.js"
import { ObjectLink, Preview, Warnings } from "../changes/plan.js"
import { UndoButton, useChanges } from "../changes/undo.js"
import { Failure, path, useAction } from "../lib/api.js"
import { Editor } from "../lib/editor.js"
import { formatBytes, formatCount } from "../lib/format.js"
import { Ago, Failed, Header, Loaded } from "../lib/parts.js"
import { setQuery } from "../lib/router.js"
import { html, useMemo, useRef, useState } from "../vendor/ui.js"

/** @typedef {{name: string, size: number, base64: string}} Upload */

const LARGEST = 5 << 20 // bytes; as base64 they fit into a request
const LISTED = 3
/** @type {Upload[]} */
const NO_FILES = []

/** The bytes as they are: the server knows BOMs and UTF-16. @param {File} file @returns {Promise<Upload>} */
const readFile = (file) =>
  new Promise((done, fail) => {
    const reader = new FileReader()
    const problem = { code: "kube/no-file", summary: `cannot read ${file.name}`, hint: "choose files, not directories" }
    reader.onload = () => done({ name: file.name, size: file.size, base64: String(reader.result).replace(/^.*,|^data:$/, "") })
    reader.onerror = () => fail(new Failure([problem]))
    reader.readAsDataURL(file)
  })

/** Add a file unless it is there. A namesake gets a number: it may come from another folder, which browsers do not tell.
 * @param {Upload[]} files @param {Upload} file */
function addFile(files, file) {
  if (files.some(({ base64 }) => base64 === file.base64)) return files
  let { name } = file
  for (let count = 2; files.some((each) => each.name === name); count++) name = file.name.replace(/(\.\w+)?$/, ` (${count})$1`)
  return [...files, { ...file, name }]
}

/** @param {{cluster: string, objects: import("../changes/plan.js").Named[]}} props */
const Objects = ({ cluster, objects }) => html`
  ${objects.slice(0, LISTED).map((object, at) => html`${at > 0 && ", "}<${ObjectLink} cluster=${cluster} object=${object} />`)}
  ${objects.length > LISTED && ` and ${objects.length - LISTED} more`}`

/** @param {{cluster: string, changes: ReturnType<typeof useChanges>}} props */
function LastChanges({ cluster, changes }) {
  /** @param {import("../changes/undo.js").Change} change */
  const row = ({ id, at, verb, objects, undone }) => html`<li key=${id}>
    <span>${verb === "edit" ? "Edited" : "Applied"} <${Objects} cluster=${cluster} objects=${objects} /></span>
    <span class="soft"><${Ago} time=${at} /></span>
    ${undone ? html`<span class="badge">undone</span>` : html`<${UndoButton} cluster=${cluster} change=${id} />`}
  </li>`
  return html`<section class="stack" aria-labelledby="last-changes">
    <h2 id="last-changes">Your last changes</h2>
    <${Loaded} from=${changes}>
      ${(/** @type {any} */ { items }) =>
        items.length
          ? html`<ul class="changes">${items.map(row)}</ul>`
          : html`<p class="soft">What you apply or edit is listed here, and can be undone.</p>`}
    <//>
  </section>`
}

/** @param {import("../pages.js").PageProps} props */
export default function Apply({ cluster, query }) {
  const [text = "", setText] = useDraft(`text for ${cluster.id}`, (/** @type {string} */ typed) => Boolean(typed.trim()))
  const [files = NO_FILES, setFiles] = useDraft(`files for ${cluster.id}`, (/** @type {Upload[]} */ chosen) => chosen.length > 0)
  const [applied, setApplied] = useState(/** @type {import("../changes/plan.js").Plan | undefined} */ (undefined))
  const chooser = useRef(/** @type {HTMLInputElement | null} */ (null))
  const namespace = query.namespace === "*" ? "" : (query.namespace ?? "")
  const body = useMemo(() => {
    const all = [...files.map(({ name, base64 }) => ({ name, base64 })), ...(text.trim() ? [{ name: "editor", text }] : [])]
    return all.length ? { files: all } : null
  }, [files, text])

  const add = useAction(async (/** @type {File[]} */ chosen) => {
    if ([...files, ...chosen].reduce((sum, { size }) => sum + size, 0) > LARGEST) {
      const summary = `the files have more than ${formatBytes(LARGEST)} together`
      throw new Failure([{ code: "web/too-large", summary, hint: "apply them in parts" }])
    }
    setFiles((await Promise.all(chosen.map(readFile))).reduce(addFile, files))
  })
  /** @param {{target: HTMLInputElement}} event */
  function choose({ target }) {
    add.run([...(target.files ?? [])])
    target.value = "" // so that the same file can be chosen again
  }
  /** Before the editor, which would read the files as UTF-8. @param {DragEvent} event */
  function drop(event) {
    if (!event.dataTransfer?.files.length) return
    event.preventDefault()
    event.stopPropagation()
    add.run([...event.dataTransfer.files])
  }
  /** @param {import("../changes/plan.js").Plan} plan */
  function finish(plan) {
    setApplied(plan)
    setText("")
    setFiles([])
  }
  const changes = useChanges(cluster.id)
  const isUndone = changes.data?.items.some((/** @type {any} */ { id, undone }) => undone && id === applied?.change)
  const changed = applied?.objects.filter(({ action }) => action !== "same") ?? []
  /** @param {Upload} file */
  const chip = (file) => html`<li>
    <span>${file.name}</span><span class="soft">${formatBytes(file.size)}</span>
    <button type="button" aria-label=${`Remove ${file.name}`} onClick=${() => setFiles(files.filter((each) => each !== file))}>×</button>
  </li>`

  return html`<${Header} title="Apply" about="Type, paste or drop YAML or JSON. The cluster tries it before anything changes.">
      <input aria-label="Namespace for objects that name none" placeholder="Namespace" size="16" value=${namespace}
        onInput=${(/** @type {any} */ { target }) => setQuery({ namespace: target.value.trim() })} />
      <button type="button" onClick=${() => chooser.current?.click()}>Upload files…</button>
      <input type="file" hidden multiple accept=".yaml,.yml,.json,.txt" ref=${chooser} onChange=${choose} />
    <//>
    <${Failed} failure=${add.failure} />
    ${
      applied &&
      !isUndone &&
      !body &&
      html`<div class="notice good" role="status">
          <p><strong>Applied ${formatCount(changed.length, "object")}:</strong> <${Objects} cluster=${cluster.id} objects=${changed} /></p>
        </div>
        <${Warnings} warnings=${applied.warnings} />`
    }
    <div class="workbench upload" onDragOver=${(/** @type {Event} */ event) => event.preventDefault()} onDropCapture=${drop}>
      <div class="stack">
        ${files.length > 0 && html`<ul class="files" aria-label="Files">${files.map(chip)}</ul>`}
        <${Editor} value=${text} onChange=${setText} label="Manifests" />
      </div>
      <${Preview} cluster=${cluster.id} address=${path`/clusters/${cluster.id}/plans`} body=${body} namespace=${namespace} typed
        idle="What would change appears here, field by field." onApplied=${finish} />
    </div>
    <${LastChanges} cluster=${cluster.id} changes=${changes} />`
}
