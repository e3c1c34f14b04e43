// The parts that pages are made of. Their looks are in styles/base.css.

import { html, useEffect, useId, useLayoutEffect, useRef, useState } from "../vendor/ui.js"
import { BASE } from "./api.js"
import { addSubject, formatAge, formatTime } from "./format.js"

/** @typedef {import("./api.js").Failure} Failure */
/** @typedef {"good" | "warning" | "bad" | "neutral"} Tone */

const base = /** @type {HTMLLinkElement} */ (document.querySelector("link[nonce]"))

/** For libraries that create style elements. */
export const styleNonce = base.nonce ?? ""

/** Load a style sheet; a module awaits it at its top. @param {string} file below /static */
export function loadStyle(file) {
  return new Promise((done) => {
    const properties = { rel: "stylesheet", href: `${BASE}/static/${file}`, onload: done, onerror: done }
    document.head.append(Object.assign(document.createElement("link"), properties))
  })
}

/** A page's title, which is also the tab's, with a line below it and buttons beside it.
 * @param {{title: string, about?: unknown, children?: unknown}} props */
export function Header({ title, about, children }) {
  useEffect(() => {
    document.title = `${title} · sloth`
  }, [title])
  return html`<header class="header">
    <div><h1>${title}</h1>${about && html`<p class="soft">${about}</p>`}</div>
    <div class="actions">${children}</div>
  </header>`
}

/** Messages are written for terminals, with code between backticks. @param {string} text */
export const markCode = (text) => text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? html`<code>${part}</code>` : part))

/** An error as the command line shows it: what happened, evidence, what to do, code.
 * @param {{failure?: Failure, retry?: () => void}} props */
export function Failed({ failure, retry }) {
  if (!failure) return null
  return html`<div class="failure" role="alert">
    ${failure.problems.map(
      ({ code, summary, detail, where, hint }) => html`<div>
        <strong>${markCode(addSubject(where, summary))}</strong>
        ${detail && html`<pre>${detail}</pre>`}
        <p>Next: ${/^sloth [^`]*$/.test(hint) ? html`<code>${hint}</code>` : markCode(hint)}</p>
        <code class="soft">${code}</code>
      </div>`,
    )}
    ${retry && html`<button type="button" onClick=${retry}>Try again</button>`}
  </div>`
}

/** @param {{what?: string}} props */
export const Loading = ({ what }) => html`<p class="loading" role="status">Loading${what && ` ${what}`}…</p>`

/** @param {{title: string, children?: unknown}} props */
export const Empty = ({ title, children }) => html`<div class="empty"><strong>${title}</strong><div>${children}</div></div>`

/** Small print behind a click; nothing if all notes are empty. @param {{title: string, notes: (string | false)[]}} props */
export const Fold = ({ title, notes }) =>
  notes.some(Boolean) &&
  html`<details class="fold soft"><summary>${title}</summary>${notes.map((note) => note && html`<p>${note}</p>`)}</details>`

/** The three states of `useApi`. @param {{from: ReturnType<typeof import("./api.js").useApi>, children: (data: any) => unknown}} props */
export function Loaded({ from: { data, failure, reload }, children }) {
  return html`<${Failed} failure=${failure} retry=${reload} />${data === undefined ? !failure && html`<${Loading} />` : children(data)}`
}

/** A state in words, with a coloured dot. @param {{tone: Tone, children: unknown}} props */
export const Status = ({ tone, children }) => html`<span class="status ${tone}">${children}</span>`

/** Draw the component again every so many seconds. @param {number} seconds */
export function useClock(seconds) {
  const [, setNow] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), seconds * 1000)
    return () => clearInterval(timer)
  }, [seconds])
}

/** `5 min ago`, with the exact time as its tooltip. @param {{time: string}} props */
export function Ago({ time }) {
  useClock(5)
  return html`<time datetime=${time} title=${formatTime(time)}>${formatAge(time)} ago</time>`
}

/** A modal dialog, open as long as it is drawn. Escape, Back and a reload warn before they drop typed text.
 * @param {{title: string, onClose: () => void, children: unknown}} props */
export function Dialog({ title, onClose, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null))
  const id = useId()
  const [isTyped, setTyped] = useState(false)
  const [isWarned, setWarned] = useState(false)
  /** @param {Event} event */
  function warn(event) {
    if (!isTyped || isWarned || event.target !== dialog.current) return
    event.preventDefault()
    setWarned(true)
  }
  /** @param {Event} event */
  function track(event) {
    if (event instanceof InputEvent) setTyped(true) // boxes and lists send plain events
    setWarned(false)
  }
  useEffect(() => {
    const hold = (/** @type {Event} */ event) => isTyped && event.preventDefault()
    addEventListener("beforeunload", hold)
    return () => removeEventListener("beforeunload", hold)
  }, [isTyped])
  useEffect(() => {
    const { navigation } = /** @type {{navigation?: EventTarget}} */ (globalThis)
    /** @param {Event & {navigationType?: string}} event */
    function hold(event) {
      if (!isTyped || isWarned || event.navigationType !== "traverse") return
      event.preventDefault()
      setWarned(true)
    }
    navigation?.addEventListener("navigate", hold)
    return () => navigation?.removeEventListener("navigate", hold)
  }, [isTyped, isWarned])
  // At once, not after the next paint: keys that are typed right after the click belong to the dialog.
  useLayoutEffect(() => {
    const opener = document.activeElement
    dialog.current?.showModal()
    return () => opener instanceof HTMLElement && requestAnimationFrame(() => opener.focus())
  }, [])
  return html`<dialog ref=${dialog} aria-labelledby=${id} onClose=${onClose} onCancel=${warn} onInput=${track}>
    <h2 id=${id}>${title}</h2>
    ${isWarned && html`<p class="notice warning" role="alert">What you typed is not saved. Press Escape or Back again to discard it.</p>`}
    ${children}
  </dialog>`
}

/** Links to the views of one page. @param {{label: string, current: string, tabs: {name: string, href: string}[]}} props */
export const Tabs = ({ label, current, tabs }) => html`<nav class="tabs" aria-label=${label}>
  ${tabs.map(({ name, href }) => html`<a href=${href} aria-current=${name === current ? "page" : undefined}>${name}</a>`)}
</nav>`
