// Ten thousand queries at once through one node: nobody is lost, and neither the node that passes
// them on nor the one that runs them grows without bound. The engine holds all that it is given
// until everybody is in.
import { until } from '../../../test/support/processes/nodes.ts'
import { readFlags } from '../../flags.ts'
import { SleepingMesh } from './mesh.mjs'

const usage = `npm run lab -- concurrency [flags]

Holds 10,000 queries in one node's engine, five times. All must be answered.

  --short  2,000 queries, once
  --check  end with code 1 if a node grows by more than 64 kB a query`
const { values: flags } = readFlags(usage, {
  options: { short: { type: 'boolean' }, check: { type: 'boolean' } },
})

/**
 * Above where they were before, for each query: a node takes 16,384 at most (PROTOCOL, the gate),
 * which bounds what they cost it.
 */
const QUERY_BYTES_MAX = 64_000

/** Returns the name of the node that ran a query. */
async function nameOf(answering) {
  let name = null
  for await (const row of (await answering).rows()) name = row.node
  return name
}

/** Returns the memory of the entry node and of the holder, while all queries wait. */
async function round({ entry, holder, queries }) {
  await holder.engine({ isHeld: true })
  const answering = Array.from({ length: queries }, () =>
    nameOf(entry.client.query('SELECT 1', { database: 'd', timeoutMs: 120_000 })).then(
      (name) => name,
      (error) => error.code ?? String(error),
    ),
  )
  await until('all of them to be in', async () => {
    const { queueRunning = 0, queueWaiting = 0 } = await holder.counters()
    return queueRunning + queueWaiting >= queries
  })
  const full = await Promise.all([entry, holder].map((node) => node.engine()))
  await holder.engine({ fixedMs: 1 })
  const names = await Promise.all(answering)
  const failed = names.filter((name) => name !== holder.name)
  if (failed.length > 0)
    throw new Error(
      `${failed.length} of ${queries} were not answered: ${[...new Set(failed)].join(', ')}`,
    )
  return full.map(({ rssBytes }) => rssBytes)
}

const [queries, rounds] = flags.short ? [2_000, 1] : [10_000, 5]
const mesh = await SleepingMesh.create()
try {
  const holder = await mesh.start('holder')
  const gateway = await mesh.start('gateway', { hasCopy: false })
  await mesh.settled(gateway)
  for (const [way, entry] of Object.entries({ local: holder, forwarded: gateway })) {
    const idle = await Promise.all([entry, holder].map((node) => node.engine({ fixedMs: 0 })))
    const grown = []
    for (let done = 0; done < rounds; done++) {
      const full = await round({ entry, holder, queries })
      grown.push(...full.map((bytes, at) => bytes - idle[at].rssBytes))
    }
    const bytes = Math.round(Math.max(...grown) / queries)
    console.log(`A ${way} query takes ${bytes} bytes (at most ${QUERY_BYTES_MAX}).`)
    if (flags.check && bytes > QUERY_BYTES_MAX) process.exitCode = 1
  }
} finally {
  await mesh.stop()
}
