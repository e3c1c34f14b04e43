// Ctrl K: one line to find a page or an object, to ask, or to get a plan. No text of an answer becomes a link or an image.
import { Failure } from "../lib/api.js"
import { navigate } from "../lib/router.js"
import { html, useEffect, useId, useLayoutEffect, useRef, useState } from "../vendor/ui.js"
import { Diagnosis } from "./diagnosis.js"
import { findPlaces } from "./places.js"
import { PlanCard } from "./plan-card.js"
import { Unanswered } from "./readings.js"
import { search, useSearch } from "./search.js"
import { ask } from "./stream.js"

/** @typedef {import("../pages.js").Cluster} Cluster */
/** @typedef {import("./plan-card.js").Plan} Plan */
/** @typedef {{id: number, question: string, text: string, kind?: string, tools: string[], plans: Plan[], diagnosis?: unknown, busy: boolean, failure?: Failure}} Turn */

const PATIENCE = 3000 // milliseconds that Enter waits for a search
const KEPT_TURNS = 30
const EXAMPLES = ["what is wrong", "what changed", "top pods by memory", "help"]
const WIDE = ["table", "logs", "object"] // their lines must not be broken

/** One cluster's conversation. A new question ends the one under way. @param {string} cluster @param {string} [namespace] */
function useConversation(cluster, namespace) {
  const [turns, setTurns] = useState(/** @type {Turn[]} */ ([]))
  const state = useRef({ id: 0, memory: undefined, stop: new AbortController() }).current
  useEffect(() => () => state.stop.abort(), [])
  /** @param {string} question */
  async function send(question) {
    state.stop.abort()
    state.stop = new AbortController()
    const id = ++state.id
    const { signal } = state.stop
    /** @param {(turn: Turn) => Partial<Turn>} change */
    const update = (change) => setTurns((all) => all.map((turn) => (turn.id === id ? { ...turn, ...change(turn) } : turn)))
    setTurns((all) => [...all, { id, question, text: "", tools: [], plans: [], busy: true }].slice(-KEPT_TURNS))
    try {
      const answer = await ask({ cluster, namespace, text: question, memory: state.memory, signal }, (event, data) =>
        update((turn) => (event === "TEXT" ? { text: turn.text + data.text } : { tools: [...turn.tools, data.name] })),
      )
      const { kind, text, plans, memory, summary } = answer
      state.memory = memory
      update(() => (summary ? { diagnosis: answer, busy: false } : { kind, text, plans, busy: false }))
    } catch (error) {
      if (!(error instanceof Failure)) throw error
      // After a name that was not found, "it" must not mean the object before.
      if (error.problems[0].code.endsWith("-name")) state.memory = Object.assign({}, state.memory, { subject: "" })
      update((turn) =>
        signal.aborted ? { busy: false, text: `${turn.text}\n(Stopped.)`.trim() } : { busy: false, failure: error },
      )
    }
  }
  return { turns, send, stop: () => state.stop.abort() }
}

/** @param {{cluster: string, turn: Turn, onStop: () => void, onAsk: (question: string) => void}} props */
function Exchange({ cluster, turn, onStop, onAsk }) {
  const wide = WIDE.includes(turn.kind ?? "")
  return html`<div class="exchange" aria-busy=${turn.busy}>
    <p class="question">${turn.question}</p>
    ${turn.tools.length > 0 && html`<p class="soft">Used: ${turn.tools.join(", ")}</p>`}
    ${turn.text && html`<pre class=${wide ? "wide" : ""} tabindex=${wide ? 0 : undefined}>${turn.text}</pre>`}
    ${turn.diagnosis && html`<${Diagnosis} cluster=${cluster} answer=${turn.diagnosis} />`}
    ${turn.busy && html`<p class="actions soft">Looking… <button type="button" onClick=${onStop}>Stop</button></p>`}
    <${Unanswered} failure=${turn.failure} onAsk=${onAsk} />
    ${turn.plans.map((plan) => html`<${PlanCard} key=${plan.digest} cluster=${cluster} plan=${plan} />`)}
  </div>`
}

/** `calls` counts how often Ctrl K was pressed; 0 hides it. `home` is the namespace of a user who may not see all.
 * @param {{me: import("../pages.js").Me, cluster?: Cluster, clusters: Cluster[], home?: string, calls: number, onClose: () => void}} props */
export default function Panel({ me, cluster, clusters, home, calls, onClose }) {
  const id = useId()
  const input = useRef(/** @type {HTMLInputElement | null} */ (null))
  const log = useRef(/** @type {HTMLElement | null} */ (null))
  const [{ text, picked }, setTyped] = useState({ text: "", picked: "" }) // by its key, as choices arrive while one picks
  const found = useSearch(cluster?.id ?? "", text, calls > 0)
  const { turns, send, stop } = useConversation(cluster?.id ?? "", home)
  useLayoutEffect(() => {
    if (calls) input.current?.focus()
  }, [calls])
  useEffect(() => {
    log.current?.lastElementChild?.scrollIntoView({ block: "start" })
  }, [turns.at(-1)?.id, turns.at(-1)?.busy])

  /** @param {string} typed @param {import("./search.js").Place[]} hits
   * @returns {{key: string, title: string, about?: string, run: () => void}[]} */
  function listChoices(typed, hits) {
    if (cluster && !typed.trim()) return []
    const pages = findPlaces(typed, me, clusters, cluster).map(({ title, address }) => ({ title: `Go to ${title}`, address }))
    const others = hits.filter((hit) => !pages.some(({ address }) => address === hit.address))
    const places = [...pages, ...others].map((place) => ({
      ...place,
      key: place.title + place.address,
      run() {
        onClose()
        navigate(place.address)
      },
    }))
    if (!cluster) return places
    const question = { key: "ask", title: `Ask: ${typed}`, run: () => send(typed.trim()) }
    return EXAMPLES.includes(typed.trim()) ? [question, ...places] : [...places, question]
  }
  const choices = listChoices(text, found.places)
  const chosen = Math.max(0, choices.map(({ key }) => key).indexOf(picked))
  useEffect(() => {
    document.getElementById(`${id}-${chosen}`)?.scrollIntoView({ block: "nearest" })
  }, [chosen])
  /** @param {{run: () => void}} [choice] */
  function take(choice) {
    if (choice) setTyped({ text: "", picked: "" })
    choice?.run()
  }
  /** Enter may come before the last keys are drawn or searched. @param {string} typed */
  async function enter(typed) {
    if (typed === text && (picked || (found.text === typed && found.places.length))) return take(choices[chosen])
    const [first] = listChoices(typed, [])
    if (first?.key !== "ask") return take(first)
    setTyped({ text: "", picked: "" })
    const signal = AbortSignal.timeout(PATIENCE)
    listChoices(typed, (await search(cluster?.id ?? "", typed, signal)).places)[0].run()
  }
  /** @param {KeyboardEvent & {target: HTMLInputElement}} event */
  function press(event) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (event.isComposing || !(step || event.key === "Enter")) return
    event.preventDefault()
    if (!step) enter(event.target.value)
    else if (choices.length) setTyped({ text, picked: choices[(chosen + step + choices.length) % choices.length].key })
    else if (step < 0) setTyped({ text: turns.at(-1)?.question ?? "", picked: "" })
  }
  return html`<aside class="assistant" aria-label="Assistant" hidden=${!calls}
    onKeyDown=${(/** @type {KeyboardEvent} */ event) => event.key === "Escape" && onClose()}>
    <div class="assistant-line">
      <input ref=${input} role="combobox" aria-label="Go to, ask, or get a plan" aria-expanded=${choices.length > 0}
        aria-controls=${id} aria-activedescendant=${choices.length ? `${id}-${chosen}` : undefined} aria-autocomplete="list"
        placeholder=${cluster ? "Go to, ask, or get a plan" : "Go to a cluster"} maxlength="8000"
        autocomplete="off" autocapitalize="off" spellcheck=${false} value=${text} onKeyDown=${press}
        onInput=${(/** @type {{target: HTMLInputElement}} */ { target }) => setTyped({ text: target.value, picked: "" })} />
      <button type="button" onClick=${onClose}>Close</button>
    </div>
    <ul id=${id} role="listbox" aria-label="Choices" hidden=${!choices.length}>
      ${choices.map(
        (choice, at) =>
          html`<li id=${`${id}-${at}`} role="option" aria-selected=${at === chosen} onClick=${() => take(choice)}>
            <span>${choice.title}</span> ${choice.about && html`<small>${choice.about}</small>`}
          </li>`,
      )}
    </ul>
    ${text.trim() && found.note && html`<p class="soft" role="status">${found.note}</p>`}
    ${!cluster && html`<p class="soft">Open a cluster to ask about it.</p>`}
    ${
      cluster &&
      !turns.length &&
      !choices.length &&
      html`<p class="soft">Type the name of an application, an object or a kind, ask about ${cluster.name}, or say what should change. Nothing changes until you approve a plan.</p>
        <div class="actions">${EXAMPLES.map((each) => html`<button type="button" onClick=${() => send(each)}>${each}</button>`)}</div>`
    }
    <div class="exchanges" role="log" aria-label="Answers" tabindex="0" ref=${log}>
      ${turns.map((turn) => html`<${Exchange} key=${turn.id} cluster=${cluster?.id} turn=${turn} onStop=${stop} onAsk=${send} />`)}
    </div>
  </aside>`
}
