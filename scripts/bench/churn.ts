/**
 * The CPU time that members spend when an application node joins, leaves or crashes, in this
 * checkout and the last release. Both meshes run at once, each with three data nodes and seven
 * application nodes. A member's time counts until 4 s after a join and 1.5 s after a departure,
 * less its idle work.
 */
import { existsSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { RELEASED_VERSIONS } from '../../test/released/recordings.ts'
import { type NodeProcess, TestMesh, until } from '../../test/support/processes/nodes.ts'
import { readFlags, refuse } from '../flags.ts'
import { median } from '../lab/figures.ts'
import { CHECKOUT } from '../lab/lab-node.ts'
import { threadsCpuMs } from './node-process-figures.ts'
import { withOtherBuild } from './other-build.ts'

const DATA_NODES = 3
const SHARE_OF_RELEASE_MAX = 0.5
/** Time after a join within which its dials, comparisons and first pings are over. */
const AFTER_JOIN_MS = 4_000
const AFTER_DEPARTURE_MS = 1_500
/** A node collects the garbage of its start within this time. */
const AFTER_START_MS = 7_000
const IDLE_MS = 5_000
const LAST_RELEASE = RELEASED_VERSIONS.at(-1) ?? ''
const usage = `npm run bench -- churn [flags]

Measures the CPU time that a member spends when an application node joins, leaves or crashes.
A mesh of this checkout and one of the last release run at the same time. Needs a quiet machine.

  --against BUILD  a built checkout, or one of ${RELEASED_VERSIONS.join(', ')} (default ${LAST_RELEASE})
  --nodes N        members of each mesh, of which ${DATA_NODES} have a database (default 10)
  --rounds N       rounds of two joins, a leave and a crash (default 3)
  --check          exit with 1 if the average member needs more than half of the release's time`

const { values: flags } = readFlags(usage, {
  options: {
    against: { type: 'string', default: LAST_RELEASE },
    nodes: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
    check: { type: 'boolean', default: false },
  },
})
const [size, rounds] = [Number(flags.nodes), Number(flags.rounds)]
if (!Number.isInteger(size) || size <= DATA_NODES)
  refuse(`--nodes takes a whole number above ${DATA_NODES}`)
if (!Number.isInteger(rounds) || rounds < 1) refuse('--rounds takes a whole number above 0')
if (!existsSync('/proc/self/schedstat')) refuse('this bench needs Linux, with /proc/PID/schedstat')

type Phase = 'join' | 'leave' | 'crash' | 'idle'
/** The range of members from one index up to another. */
type Group = readonly [from: number, end: number]

interface Sample {
  readonly phase: Phase
  readonly tookMs: number
  /** One figure for each member. */
  readonly cpuMs: readonly number[]
}

/** The mesh of one build. */
class Site {
  readonly #mesh: TestMesh
  readonly #checkout: string
  readonly #samples: Sample[] = []

  constructor(mesh: TestMesh, checkout: string) {
    this.#mesh = mesh
    this.#checkout = checkout
  }

  /** The nodes that stay. Later ones come and go. */
  get #members(): NodeProcess[] {
    return this.#mesh.nodes.slice(0, size)
  }

  async startNode(): Promise<NodeProcess> {
    const { nodes } = this.#mesh
    return await this.#mesh.start(`n${nodes.length}`, {
      checkout: this.#checkout,
      seeds: nodes[0]?.runtime?.tcpMultiaddrs ?? [],
      args: ['--membership-preset', 'lan', '--postgres-listen', 'off'],
      ...(nodes.length >= DATA_NODES && { databaseArgs: [] }),
    })
  }

  async measure(phase: Phase): Promise<void> {
    const read = (): number[] => this.#members.map(({ child }) => threadsCpuMs(child.pid ?? 0))
    let [before, sinceMs] = [read(), performance.now()]
    if (phase === 'join') {
      const newcomer = await this.startNode()
      // The time in which the newcomer loads its modules would add only noise.
      await until('the newcomer to listen', async () => {
        const [reading, readMs] = [read(), performance.now()]
        if ((await newcomer.log()).includes(' listens on ')) return true
        before = reading
        sinceMs = readMs
        return false
      })
    }
    await this.#run(phase)
    const cpuMs = read().map((totalMs, index) => totalMs - (before[index] ?? 0))
    this.#samples.push({ phase, tookMs: performance.now() - sinceMs, cpuMs })
  }

  /** The median CPU time of a phase at an average member of the group, beyond its idle work. */
  costMs(phase: Phase, [from, end]: Group): number {
    const of = (wanted: Phase): Sample[] => this.#samples.filter((one) => one.phase === wanted)
    const meanMs = ({ cpuMs }: Sample): number =>
      cpuMs.slice(from, end).reduce((sum, one) => sum + one) / (end - from)
    const idleShare = Math.min(...of('idle').map((one) => meanMs(one) / one.tookMs))
    return median(of(phase).map((one) => meanMs(one) - idleShare * one.tookMs))
  }

  async #run(phase: Phase): Promise<void> {
    if (phase === 'idle') return await delay(IDLE_MS)
    const visitor = this.#mesh.nodes.at(-1)
    if (phase === 'join') await visitor?.ready()
    else visitor?.child.kill(phase === 'leave' ? 'SIGTERM' : 'SIGKILL')
    await delay(phase === 'join' ? AFTER_JOIN_MS : AFTER_DEPARTURE_MS)
    const expected = { join: 'member-joined', leave: 'member-left', crash: 'member-failed' }[phase]
    for (const member of this.#members)
      await until(`${member.name} to log the ${phase}`, async () =>
        (await member.events()).some(
          ({ type, record }) => type === expected && record.name === visitor?.name,
        ),
      )
  }
}

function print(name: string, ...cells: readonly string[]): void {
  const line = name.padEnd(32) + cells.map((cell) => cell.padStart(10)).join('')
  process.stdout.write(`${line.trimEnd()}\n`)
}

function report(release: Site, current: Site): void {
  const all: Group = [0, size]
  const groups: Record<string, Group> = {
    'average member': all,
    'data node': [0, DATA_NODES],
    'application node': [DATA_NODES, size],
  }
  print('', 'release', 'current', 'share')
  for (const phase of ['join', 'leave', 'crash'] as const)
    for (const [name, group] of Object.entries(groups)) {
      const [releaseMs, currentMs] = [release.costMs(phase, group), current.costMs(phase, group)]
      const isMissed = group === all && currentMs > SHARE_OF_RELEASE_MAX * releaseMs
      const times = [releaseMs, currentMs].map((timeMs) => `${timeMs.toFixed(1)} ms`)
      const share = (currentMs / releaseMs).toFixed(2)
      print(`${phase}, ${name}`, ...times, share, isMissed ? 'MISSED' : '')
      if (isMissed && flags.check) process.exitCode = 1
    }
}

async function compare(otherBuild: string): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const open = async (checkout: string): Promise<Site> =>
    new Site(
      cleanUp.adopt(await TestMesh.create(), (mesh) => mesh.stop()),
      checkout,
    )
  const [release, current] = [await open(otherBuild), await open(CHECKOUT)]
  const atBoth = async (step: (site: Site) => Promise<unknown>): Promise<void> => {
    interrupt.signal.throwIfAborted()
    await Promise.all([step(release), step(current)])
  }
  for (let started = 0; started < size; started++)
    await atBoth(async (site) => await (await site.startNode()).ready())
  await delay(AFTER_START_MS)
  for (let round = 0; round < rounds; round++)
    for (const phase of ['idle', 'join', 'crash', 'join', 'leave'] as const)
      await atBoth((site) => site.measure(phase))
  report(release, current)
}

// The nodes would outlive a process that a signal ends at once.
const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupt.abort())
try {
  await withOtherBuild(flags.against, compare)
} catch (error) {
  if (!interrupt.signal.aborted) throw error
  process.exitCode = 130
}
