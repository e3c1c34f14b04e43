// Who changed what, newest first.
import { path, useApi } from "../lib/api.js"
import { formatTime } from "../lib/format.js"
import { Empty, Header, Loaded, loadStyle, Status } from "../lib/parts.js"
import { objectLink, setQuery } from "../lib/router.js"
import { useSettled } from "../objects/settled.js"
import { html, useState } from "../vendor/ui.js"

await loadStyle("styles/changes.css")

const PAGE = 100
const FLAGS = { failed: "Failed only", dry_runs: "With dry runs", probes: "With sloth's checks" }

/** @param {{result: {ok: boolean} | null, dry_run: boolean}} entry */
function chooseTone({ result, dry_run }) {
  if (!result) return "warning"
  if (!result.ok) return "bad"
  return dry_run ? "neutral" : "good"
}

/** @param {{cluster: string, entry: any}} props */
function Row({ cluster, entry }) {
  const { at, by, verb, kind, namespace, name, action, place, outcome, plan, title } = entry
  const exists = kind && name && !name.endsWith("*") && !kind.endsWith("sloth.dev") && verb !== "delete"
  const link = kind === "runs.sloth.dev" ? path`/runs/${name}` : exists && objectLink(cluster, kind, name, namespace)
  return html`<tr>
    <td><time datetime=${at}>${formatTime(at)}</time></td>
    <td>${by}</td>
    <td>${action}</td>
    <td class="subject">
      <span class="soft">${kind || entry.path}</span>${" "}
      ${link ? html`<a href=${link}>${place}</a>` : place}
    </td>
    <td><${Status} tone=${chooseTone(entry)}>${outcome}<//></td>
    <td>${title && `${title} `}<code class="soft" title=${plan}>${plan.slice(0, 8)}</code></td>
  </tr>`
}

/** @param {{page: any}} props */
function Integrity({ page }) {
  const own = page.own_only && " You see only your own entries; all of them need the right to list audit.sloth.dev."
  if (page.intact)
    return html`<p class="soft"><${Status} tone="good">The log is intact: each line has the hash of the one before.<//>${own}</p>`
  return html`<div class="notice bad" role="alert"><strong>The log has been changed or damaged</strong><p>${page.finding}.${own}</p></div>`
}

/** @param {{cluster: string, filter: Record<string, string>}} props */
function Entries({ cluster, filter }) {
  const [tokens, setTokens] = useState(/** @type {string[]} */ ([]))
  const query = { ...filter, limit: PAGE, continue: tokens.at(-1) }
  const from = useApi(path`/clusters/${cluster}/audit`, { query, every: tokens.length ? undefined : 10 })
  const empty = Object.values(filter).some(Boolean)
    ? html`<${Empty} title="No entry matches.">Change the filter.<//>`
    : html`<${Empty} title="Nothing has been changed yet.">Changes made here or with sloth's commands appear in this log.<//>`
  /** @param {any} page */
  const table = (page) => html`<div class="scroll" tabindex="0" role="region" aria-label="Entries">
      <table class="audit">
        <thead><tr>${["Time", "User", "Action", "Object", "Result", "Plan or run"].map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
        <tbody>${page.items.map((/** @type {any} */ entry) => html`<${Row} key=${entry.seq} cluster=${cluster} entry=${entry} />`)}</tbody>
      </table>
    </div>
    ${
      (tokens.length > 0 || page.continue) &&
      html`<div class="actions">
        <button type="button" disabled=${!tokens.length} onClick=${() => setTokens(tokens.slice(0, -1))}>Newer</button>
        <button type="button" disabled=${!page.continue} onClick=${() => setTokens([...tokens, page.continue])}>Older</button>
      </div>`
    }`
  return html`<${Loaded} from=${from}>
    ${(/** @type {any} */ page) => html`<${Integrity} page=${page} />${page.items.length ? table(page) : empty}`}
  <//>`
}

/** @param {import("../pages.js").PageProps} props */
export default function Audit({ cluster, query }) {
  const filter = { search: useSettled(query.search ?? ""), failed: query.failed, dry_runs: query.dry_runs, probes: query.probes }
  return html`<${Header} title="Audit log" about="Who changed what in this cluster through sloth.">
      ${Object.entries(FLAGS).map(
        ([flag, label]) => html`<label class="check">
          <input type="checkbox" checked=${Boolean(query[flag])} onChange=${() => setQuery({ [flag]: query[flag] ? "" : true })} />${label}
        </label>`,
      )}
      <input type="search" aria-label="Filter" placeholder="Filter by user, action or object" size="28" value=${query.search ?? ""}
        onInput=${(/** @type {any} */ { target }) => setQuery({ search: target.value })} />
    <//>
    <${Entries} key=${JSON.stringify(filter)} cluster=${cluster.id} filter=${filter} />`
}
