// A node process whose engine sleeps as long as its parent says, or until it is let go:
// createNode() with an engine of its own.
import { createNode, createRowsResult } from '../../../dist/index.js'

const settings = JSON.parse(process.argv[2])
/** A query sleeps for `fixedMs`, or for as long as `isHeld` is true. */
let service = { fixedMs: 0 }
const held = new Set()

function served(signal) {
  return new Promise((resolve, reject) => {
    let timer = null
    const go = () => {
      signal.removeEventListener('abort', stop)
      held.delete(go)
      resolve()
    }
    const stop = () => {
      clearTimeout(timer)
      held.delete(go)
      reject(signal.reason)
    }
    signal.addEventListener('abort', stop, { once: true })
    if (service.isHeld === true) held.add(go)
    else timer = setTimeout(go, service.fixedMs)
  })
}

const sleeping = ({ database }) =>
  Promise.resolve({
    database,
    kind: 'sleeping',
    role: 'replica',
    isReady: () => true,
    classify: () => Promise.resolve('read'),
    async execute({ signal }) {
      signal.throwIfAborted()
      await served(signal)
      return createRowsResult([{ name: 'node', type: 'text' }], [[settings.name]])
    },
    close: () => Promise.resolve(),
  })

process.on('message', (message) => {
  if (message.service !== undefined) service = message.service
  if (service.isHeld !== true) for (const go of held) go()
  process.send({ id: message.id, rssBytes: process.memoryUsage.rss() })
})
process.on('disconnect', () => process.exit(0))
const node = await createNode(settings, { engines: { sleeping } })
process.send({ ready: { tcpMultiaddrs: node.tcpMultiaddrs } })
