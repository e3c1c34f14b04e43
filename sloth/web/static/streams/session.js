// Connects a terminal to a process in a pod. The protocol is described in sloth/web/streams/container_terminal_websocket.py.
import { Failure, request, withQuery } from "../lib/api.js"
import { socketAddress } from "../lib/live.js"

/** @typedef {{open?: {stdin: boolean, tty: boolean}, exit?: number, failure?: Failure}} State */

const WINDOW = 128 * 1024 // bytes of output that may be undrawn
const UNDER_WAY = 8 // messages that may be unconfirmed
const CHUNK = 32 * 1024
const LOST = { code: "web/offline", summary: "the connection to sloth ui was lost", hint: "connect again" }

/** Returns what disconnects it.
 * @param {import("../vendor/terminal.js").Terminal} terminal @param {string} address @param {import("../lib/api.js").Query} query
 * @param {(state: State) => void} onState */
export function connect(terminal, address, query, onState) {
  const socket = new WebSocket(socketAddress(withQuery(address, { ...query, window: WINDOW })))
  socket.binaryType = "arraybuffer"
  /** @type {(string | Uint8Array<ArrayBuffer>)[]} */
  const waiting = []
  let credit = 0

  function flush() {
    for (; credit && waiting.length && socket.readyState === WebSocket.OPEN; credit--) socket.send(waiting.shift() ?? "")
  }
  /** @param {Uint8Array<ArrayBuffer>} bytes */
  function type(bytes) {
    for (let start = 0; start < bytes.length; start += CHUNK) waiting.push(bytes.subarray(start, start + CHUNK))
    flush()
  }
  function resize() {
    waiting.push(JSON.stringify({ resize: [terminal.cols, terminal.rows] }))
    flush()
  }
  terminal.onData((text) => type(new TextEncoder().encode(text)))
  terminal.onBinary((text) => type(Uint8Array.from(text, (character) => character.charCodeAt(0))))

  socket.onmessage = ({ data }) => {
    if (typeof data !== "string") {
      const confirm = () => socket.readyState === WebSocket.OPEN && socket.send(JSON.stringify({ drawn: data.byteLength }))
      return terminal.write(new Uint8Array(data), confirm)
    }
    const { open, taken, end, exit } = JSON.parse(data)
    if (open) {
      Object.assign(terminal.options, { disableStdin: !open.stdin, convertEol: !open.tty })
      credit = UNDER_WAY
      if (open.tty) {
        terminal.onResize(resize)
        resize()
      }
      onState({ open })
    } else if (taken) {
      credit += taken
    } else {
      socket.onclose = null
      terminal.options.disableStdin = true
      onState(end ? { failure: new Failure([end]) } : { exit })
    }
    flush()
  }
  socket.onclose = () => {
    request("GET", "/me").catch(() => {}) // a 401 shows the log-in
    terminal.options.disableStdin = true
    onState({ failure: new Failure([LOST]) })
  }
  return () => {
    socket.onclose = socket.onmessage = null
    socket.close()
  }
}
