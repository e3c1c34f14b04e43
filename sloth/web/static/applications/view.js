// What all parts of an application's page are given.

/** @typedef {{role: string, process: string, resource: string, name: string, tone: import("../lib/parts.js").Tone, state: string,
 *   replicas: number | null, image: string}} Part */
/**
 * @typedef {object} View
 * @property {import("../pages.js").Me} me
 * @property {import("../pages.js").Cluster} cluster
 * @property {any} application the response of `address`
 * @property {string} address of the application, below /api
 * @property {import("../objects/subject.js").Subject} subject the Deployment of the site, which is followed live.
 *   If the Deployment was deleted, only the tabs Overview and Data are drawn, without a subject.
 * @property {import("../objects/state.js").Cause[]} causes of the site's faults, as far as the user may read them
 * @property {boolean} mayChange whether the user may change the application's workloads
 * @property {Record<string, string>} query
 * @property {() => void} reload reads `application` again
 */

export {}
