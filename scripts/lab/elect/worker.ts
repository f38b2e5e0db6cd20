/**
 * Runs a node that also uses leases and values, for the lab. It prints one JSON object a line for
 * each call, each command that its voter applies, and each time at which it acts as the holder of a
 * lease.
 */
import type { Lease } from '../../../src/coordination/leases/leases.ts'
import type { Log } from '../../../src/base/log.ts'
import { effectsOf } from '../../../test/simulation/consensus/effects.ts'
import { type Note, Recorder } from '../../../test/simulation/consensus/recorder.ts'
import { Workload } from '../../../test/simulation/consensus/workload.ts'

export interface WorkerSettings {
  readonly host: number
  /** The options of the node. */
  readonly node: Readonly<Record<string, unknown>>
}

export type WorkerLine =
  | { readonly note: Note }
  | {
      readonly holding: {
        readonly lease: string
        readonly token: number
        readonly atMs: number
        /** End of the time as holder; null when the node releases the lease. */
        readonly untilMs: number | null
      }
    }

/** Imports the built file of a source file, because this script runs without a compiler. */
async function load<Module>(path: string): Promise<Module> {
  const url = new URL(`../../../dist/${path}.js`, import.meta.url)
  return (await import(url.href)) as Module
}

const { startNode } = await load<typeof import('../../../src/node/node.ts')>('node/node')
const { parseNodeOptions } =
  await load<typeof import('../../../src/node/config/options.ts')>('node/config/options')
const { Leases } = await load<typeof import('../../../src/coordination/leases/leases.ts')>(
  'coordination/leases/leases',
)
const { CoordinationState } =
  await load<typeof import('../../../src/coordination/core/state.ts')>('coordination/core/state')

const { host, node: options } = JSON.parse(process.argv[2] ?? '{}') as WorkerSettings

/** Returns a time that all processes of a machine share. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

function print(line: WorkerLine | object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

const log: Log = {
  debug: () => undefined,
  info: (fields, msg) => print({ ...fields, msg }),
  warn: (fields, msg) => print({ ...fields, msg }),
  error: (fields, msg) => print({ ...fields, msg }),
  child: () => log,
}

const apply = Reflect.get(CoordinationState.prototype, 'apply')
CoordinationState.prototype.apply = function (index, command) {
  const applied = apply.call(this, index, command)
  for (const effect of effectsOf(command, applied.changes))
    print({ note: { kind: 'applied', effect, atMs: nowMs() } })
  return applied
}

const node = await startNode(parseNodeOptions(options, process.cwd()), { log })
const { agreement, clock, peerId, name } = node.inspection
const recorder = new Recorder(agreement, {
  client: host,
  run: String(process.pid),
  nowMs,
  note: (note) => print({ note }),
})

function report({ name: lease, token, remainingMs }: Lease, isHeld: boolean): void {
  const atMs = nowMs()
  const untilMs = isHeld ? atMs + remainingMs() : null
  print({ holding: { lease, token, atMs, untilMs } })
}

await new Workload({
  agreement: recorder,
  leases: new Leases({ agreement: recorder, holder: () => ({ peerId, name }), clock, log }),
  random: Math.random,
  nowMs,
  sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  onUse: (lease) => report(lease, true),
  onLeave: (lease) => report(lease, false),
}).run()
