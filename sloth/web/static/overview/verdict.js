// The verdict on an application: its words, and each cause with its effects and its next step.
import { path } from "../lib/api.js"
import { Status } from "../lib/parts.js"
import { applicationLink, objectLink } from "../lib/router.js"
import { Command } from "../streams/command.js"
import { html } from "../vendor/ui.js"

/** @type {Record<string, import("../lib/parts.js").Tone>} */
export const TONES = { healthy: "good", warning: "warning", unknown: "warning", critical: "bad" }
/** @type {Record<string, string>} */
const RESOURCES = {
  Deployment: "deployments.apps",
  StatefulSet: "statefulsets.apps",
  CronJob: "cronjobs.batch",
  Ingress: "ingresses.networking.k8s.io",
  Service: "services",
  PersistentVolumeClaim: "persistentvolumeclaims",
  Secret: "secrets",
  ConfigMap: "configmaps",
}

/** @param {{verdict: {severity: string, words: string}}} props */
export const VerdictWords = ({ verdict }) => html`<${Status} tone=${TONES[verdict.severity]}>${verdict.words}<//>`

/** The page of the object that a fault is about shows the cause. @param {{cluster: string, verdict: any, fault: any}} props */
function NextStep({ cluster, verdict, fault: { code, about, hint } }) {
  if (code.startsWith("deploy-")) {
    return html`<a class="button" href=${applicationLink(cluster, verdict.name, verdict.namespace, "versions")}>See the versions</a>`
  }
  if (code === "addon-missing") return html`<a class="button" href=${path`/clusters/${cluster}/runs`}>Apply the spec</a>`
  if (!about) return hint && html`<${Command} text=${hint} />`
  const address = objectLink(cluster, RESOURCES[about.kind], about.name, about.namespace)
  return html`<a class="button" href=${address} aria-label="See why: ${about.name}">See why</a>`
}

/** @param {{cluster: string, verdict: {faults: any[]}}} props */
export function Faults({ cluster, verdict }) {
  /** @param {any} fault */
  const draw = (fault) => html`<li class=${TONES[fault.severity]}>
    <div>
      <p class="sentence">${fault.summary}</p>
      ${fault.effects.map((/** @type {string} */ effect) => html`<p class="soft">Effect: ${effect}</p>`)}
    </div>
    <${NextStep} cluster=${cluster} verdict=${verdict} fault=${fault} />
  </li>`
  return verdict.faults.length > 0 && html`<ul class="concerns">${verdict.faults.map(draw)}</ul>`
}
