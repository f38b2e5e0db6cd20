/** The project's own protobuf and Arrow code beside libraries, alone and in whole queries. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { TestMesh } from '../../../test/support/processes/nodes.ts'
import { positive, readFlags, refuse } from '../../flags.ts'
import { medianOf } from '../../sim/statistics.ts'
import { hasProcessFigures, treeCpuMs } from '../node-process-figures.ts'
import { showFigure } from '../verdict.ts'
import { buildVariant, run, type Variant, VARIANTS } from './variants.ts'

const TABLE = `CREATE TABLE items (id integer PRIMARY KEY, price double, name text);
  INSERT INTO items SELECT i, i / 7, 'item ' || i FROM range(100000) t(i)`
const PRINT_CPU =
  'data:text/javascript,process.on("exit",()=>console.error(JSON.stringify(process.cpuUsage())))'
const WARM_ROUNDS = 3
const ROWS = {
  frames: 'frames of a point read alone, µs',
  batch: 'reading a batch of 256 kB alone, µs',
  point: 'a point read, µs',
  text: 'a read with a parameter of 1 MB, ms',
  large: 'a read of 100,000 rows, ms',
  command: 'rdb db:query, ms',
} as const
type Row = keyof typeof ROWS

const { values: flags } = readFlags(
  `npm run bench -- codecs [flags]

Builds the product once with each library in place of its own codec, and measures the CPU time
of the client, the node and its engine together. It takes a few minutes.

  --rounds N   alternating rounds (21)
  --only LIST  only these of ${Object.keys(ROWS).join(', ')}
  --with LIST  only these of ${Object.keys(VARIANTS).slice(1).join(', ')}`,
  {
    options: {
      rounds: { type: 'string', default: '21' },
      only: { type: 'string', default: Object.keys(ROWS).join() },
      with: { type: 'string', default: Object.keys(VARIANTS).join() },
    },
  },
)
if (!hasProcessFigures) refuse('this bench needs Linux')
const rounds = positive('--rounds', flags.rounds)
const rows = (Object.keys(ROWS) as Row[]).filter((row) => flags.only.includes(row))
const variants = (Object.keys(VARIANTS) as Variant[]).filter(
  (variant) => variant === 'own' || flags.with.includes(variant),
)

await using cleanUp = new AsyncDisposableStack()
const mesh = await TestMesh.create()
cleanUp.defer(() => mesh.stop())
mesh.isPatient = true

/** Starts a node and a client of the variant, and returns the function that measures them. */
async function start(variant: Variant): Promise<(row: Row) => Promise<number>> {
  const checkout = await buildVariant(variant, join(mesh.folder, `${variant}-build`))
  const file = join(checkout, 'shop.duckdb')
  const instance = await DuckDBInstance.create(file)
  const connection = await instance.connect()
  await connection.run(TABLE)
  connection.closeSync()
  instance.closeSync()
  const node = await mesh.start(variant, {
    checkout,
    args: ['--cpu-threshold', '100', '--postgres-listen', 'off'],
    databaseArgs: ['--db', `shop=${file},threads=1`],
    env: { XDG_STATE_HOME: join(mesh.folder, 'state') },
  })
  const { pid } = await node.ready()
  const client = fork(join(checkout, 'scripts/bench/codecs/client.mjs'), [node.dataDir])
  cleanUp.defer(() => void client.kill())
  const ended = once(client, 'exit').then(() => null)
  const answer = async (): Promise<{ cpuMs: number; count: number }> => {
    const message = await Promise.race([once(client, 'message'), ended])
    if (message === null) throw new Error(`the client of ${variant} has ended`)
    return message[0] as { cpuMs: number; count: number }
  }
  await answer()
  return async (row) => {
    if (row === 'command') {
      const rdb = ['--import', PRINT_CPU, join(checkout, 'bin/rdb.js'), 'db:query']
      const { stderr } = await run(process.execPath, [
        ...rdb,
        'shop',
        'SELECT 1',
        '--data-dir',
        node.dataDir,
      ])
      const { user, system } = JSON.parse(stderr.trim().split('\n').at(-1) ?? '') as NodeJS.CpuUsage
      return (user + system) / 1000
    }
    const beforeMs = treeCpuMs(pid)
    client.send(row)
    const { cpuMs, count } = await answer()
    const nodeMs = row === 'frames' || row === 'batch' ? 0 : treeCpuMs(pid) - beforeMs
    return ((cpuMs + nodeMs) / count) * (row === 'large' || row === 'text' ? 1 : 1000)
  }
}

const sites = []
for (const variant of variants) sites.push(await start(variant))
const machine = `Node ${process.version} on ${cpus().length} × ${cpus()[0]?.model}`
process.stdout.write(
  `Medians of CPU time in ${rounds} rounds, and of the ratios to own. ${machine}\n`,
)
for (const row of rows) {
  const turns = sites.map((measure) => ({ measure, taken: [] as number[] }))
  for (let round = -WARM_ROUNDS; round < rounds; round++)
    for (const { measure, taken } of round % 2 === 0 ? turns : turns.toReversed()) {
      const figure = await measure(row)
      if (round >= 0) taken.push(figure)
    }
  const cells = turns.map(({ taken }, at) => {
    const ratios = taken.map((figure, round) => figure / (turns[0]?.taken[round] ?? NaN))
    const ratio = at === 0 ? '' : ` (${medianOf(ratios).toFixed(2)})`
    return `${variants[at]} ${showFigure(medianOf(taken))}${ratio}`
  })
  process.stdout.write(`${ROWS[row]}: ${cells.join(', ')}\n`)
}
