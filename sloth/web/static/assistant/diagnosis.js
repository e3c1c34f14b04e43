// A diagnosis in Ctrl K: its summary, each finding with its plan, and the rest of the evidence.
import { formatCount } from "../lib/format.js"
import { html } from "../vendor/ui.js"
import { Finding, linkMention, Quoted, toneOf } from "./finding.js"
import { PlanCard } from "./plan-card.js"

/** @typedef {import("./finding.js").Fact} Fact */
/** @typedef {import("./plan-card.js").Plan} Plan */

const MOST_FACTS = 5

/** @param {{doubt: string}[]} causes @param {number} shown */
function countCauses(causes, shown) {
  const possible = causes.filter(({ doubt }) => doubt).length
  const counts = [possible < causes.length && `${causes.length - possible} proved`, possible && `${possible} possible`]
  const rest = shown < causes.length ? ` These are the first ${shown}: ask about a namespace.` : ""
  return `${formatCount(causes.length, "cause")}: ${counts.filter(Boolean).join(", ")}.${rest}`
}

/** @param {string} source @param {any} row @returns {Fact} */
function describeRepeated(source, { count, subject, text, age }) {
  return { source, age, text: `${count}× in ${subject}: ${text}` }
}

/** What the findings have not quoted. @param {any} data @param {Finding[]} findings @returns {Fact[]} */
function listOtherFacts({ errors, warnings, last_lines: lines, last_change: change, checked, not_checked: unchecked }, findings) {
  const quoted = new Set(findings.flatMap(({ evidence }) => evidence.map(({ text }) => text)))
  /** @param {string} source @param {any[]} rows */
  const describe = (source, rows) =>
    rows
      .filter(({ text }) => !quoted.has(text))
      .slice(0, MOST_FACTS)
      .map((row) => describeRepeated(source, row))
  /** @param {string} source @param {string[]} texts */
  const label = (source, texts) => texts.map((text) => ({ source, text }))
  const repeated = [...describe("error", errors), ...describe("warning", warnings)]
  /** @param {string} line */
  const isNew = (line) => !quoted.has(line) && !repeated.some(({ text }) => text.endsWith(`: ${line}`))
  return [
    ...repeated,
    ...label("log", lines.filter(isNew)),
    ...label("change", change ? [`${change.at}: ${change.subject} was ${change.text}`] : []),
    ...label("checked", checked),
    ...label("not checked", unchecked),
  ]
}

/** Leaves out the log lines that an earlier finding of the same object has. @param {Finding} finding @param {Finding[]} earlier */
function dropRepeats(finding, earlier) {
  const quoted = earlier.flatMap(({ subject, evidence }) => (subject === finding.subject ? evidence.map(({ text }) => text) : []))
  return { ...finding, evidence: finding.evidence.filter(({ source, text }) => source !== "log" || !quoted.includes(text)) }
}

/** @param {{cluster: string, answer: {summary: string, about: any, findings: Finding[], data: any, plans: Plan[]}}} props */
export function Diagnosis({ cluster, answer: { summary, about, findings, data, plans } }) {
  /** @param {Finding} finding @param {number} at */
  function draw(finding, at) {
    const earlier = findings.slice(0, at)
    const plan = !earlier.some((other) => other.plan === finding.plan) && plans.find(({ digest }) => digest === finding.plan)
    return html`<li class="notice ${toneOf(finding)}">
      <${Finding} cluster=${cluster} finding=${dropRepeats(finding, earlier)} brief=${findings.length > 2} />
      ${plan && html`<${PlanCard} cluster=${cluster} plan=${plan} />`}
    </li>`
  }
  /** @type {string[]} */
  const notes = [...data.notes, ...data.failed_checks.map((/** @type {string} */ check) => `Not checked: ${check}`)]
  const isLinked = findings.some(({ subject }) => subject === data.subject)
  return html`<p class="headline"><strong>${summary}</strong> ${findings.length > 1 && countCauses(data.causes, findings.length)}</p>
    ${data.frequent_line && html`<${Quoted} facts=${[describeRepeated("log", data.frequent_line)]} />`}
    ${about && !isLinked && html`<p>Open ${linkMention(cluster, { subject: data.subject, about })}</p>`}
    ${findings.length > 0 && html`<ul class="answer-causes" aria-label="Causes">${findings.map(draw)}</ul>`}
    ${notes.map((note) => !summary.includes(note) && html`<p class="soft">${note}</p>`)}
    <details open=${data.verdict === "unknown"}>
      <summary>What was checked</summary><${Quoted} facts=${listOtherFacts(data, findings)} />
    </details>`
}
