/** `npm run bench -- question`: what it costs beside a replica that each read sees every commit. */
import { cpus } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { SETTLED_AFTER_MS } from '../../src/base/process/heap-growth.ts'
import { freePort } from '../../test/support/processes/free-port.ts'
import { TestMesh, until } from '../../test/support/processes/nodes.ts'
import { TestServer } from '../../test/support/processes/postgres.ts'
import { positive, readFlags } from '../flags.ts'
import { medianOf } from '../sim/statistics.ts'
import { pgbench, startServer } from './everyday/site.ts'
import { judgeRounds } from './rounds.ts'
import { judge, report, showFigure } from './verdict.ts'

const { values: flags } = readFlags(
  `npm run bench -- question [flags]

Counts pgbench's point reads through the node beside a replica, with default settings and with
consistency=node, in turns. The primary has a node too.

  --rounds N   figures are medians of this many rounds (5)
  --seconds N  length of a turn (2)`,
  {
    options: {
      rounds: { type: 'string', default: '5' },
      seconds: { type: 'string', default: '2' },
    },
  },
)
const TARGETS = [
  { clients: 1, target: 0.35 },
  { clients: 16, target: 0.8 },
] as const

await using cleanUp = new AsyncDisposableStack()
const primary = await startServer(cleanUp)
const replica = await TestServer.replicaOf(primary)
cleanUp.defer(() => replica.remove())
const mesh = await TestMesh.create()
cleanUp.defer(() => mesh.stop())
const seeds: string[] = []

/** Serves the server's database under two names, which differ only in their consistency. */
async function startNode(name: string, server: TestServer): Promise<number> {
  const [port, url] = [await freePort(), server.url('server', '?sslmode=disable')]
  const node = await mesh.start(name, {
    seeds: [...seeds],
    args: ['--postgres-listen', `127.0.0.1:${port}`, '--cpu-threshold', '100'],
    databaseArgs: ['--db', `default=${url}`, '--db', `node=${url},consistency=node`],
  })
  seeds.push(...(await node.ready()).tcpMultiaddrs)
  await until('the port to open', async () => (await node.log()).includes('Serving PostgreSQL'))
  return port
}

await startNode('primary', primary)
const port = await startNode('replica', replica)
await delay(SETTLED_AFTER_MS)
process.stdout.write(`Node ${process.version} on ${cpus().length} × ${cpus()[0]?.model}\n`)
for (const { clients, target } of TARGETS) {
  const args = ['-Sn', '-M', 'prepared', '-c', String(clients), '-T', flags.seconds]
  const rateOf = (database: string) => () => pgbench(port, [...args, database])
  const measures = { latest: rateOf('default'), node: rateOf('node') }
  const verdicts = await judgeRounds(measures, positive('--rounds', flags.rounds), (rounds) => {
    const rate = (level: keyof typeof measures): string =>
      showFigure(medianOf(rounds.map((round) => round[level])))
    const name = `${clients} clients, ${rate('latest')} to ${rate('node')} reads a second`
    const ratio = medianOf(rounds.map(({ latest, node }) => latest / node))
    return [judge(name, ratio, { better: 'higher', target })]
  })
  for (const verdict of verdicts) report(verdict, {})
}
