/**
 * `npm run lab -- patroni`: switches over and kills primaries under Patroni, while clients write at
 * the PostgreSQL port of every node. docs/LAB.md says what is measured and how.
 */
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { enterFolder } from '../postgres/folder.ts'
import { installCommand, missingPrograms, PatroniCluster } from './cluster.ts'
import type { Change, Row, Span } from './events.ts'
import { judge, REQUEST_BOUND_MS } from './judge.ts'
import { balanceQuery, Load, rowsQuery, schema } from './load.ts'
import { Nodes } from './nodes.ts'
import { createReport, drawReport, type Report } from './report.ts'

const usage = `npm run lab -- patroni [flags]

Runs three PostgreSQL servers under Patroni and four nodes. Changes the primary while clients write at every node, and compares their answers with the rows that were kept. Needs: ${installCommand}

  --switchovers N    planned changes of the primary (default 20)
  --kills N          primaries that are killed together with their Patroni (default 5)
  --short            2 switchovers and 1 kill
  --checkout FOLDER  run the nodes of another built checkout
  --logs FOLDER      keep the logs of nodes and servers, and every request
  --check            exit with 1 when a figure is missed; --short only reports the time to resume
  --json`

const changesMax = 200
/** Longest wait for all clients to write again. The judge reports those that did not. */
const resumeWaitMs = 2 * REQUEST_BOUND_MS
const warmUpMsMax = 30_000
const pollMs = 50
/** An idle replica replays a commit before a client can ask, which would hide stale reads. */
const lateReplay = { recovery_min_apply_delay: '50ms' }

interface Lab {
  readonly plan: ReadonlyArray<Change['kind']>
  readonly checkout: string | undefined
  readonly logFolder: string | undefined
}

/** Resolves with the exit code. */
export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      switchovers: { type: 'string' },
      kills: { type: 'string' },
      short: { type: 'boolean', default: false },
      checkout: { type: 'string' },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const counts = [
    values.switchovers ?? (values.short ? '2' : '20'),
    values.kills ?? (values.short ? '1' : '5'),
  ].map((text) => (/^\d+$/.test(text) ? Number(text) : NaN))
  const [switchovers = 0, kills = 0] = counts
  if (!(switchovers + kills >= 1 && switchovers + kills <= changesMax))
    return refuse(`--switchovers and --kills take whole numbers with a sum from 1 to ${changesMax}`)
  const checkout = values.checkout === undefined ? undefined : resolve(values.checkout)
  if (checkout !== undefined && !existsSync(join(checkout, 'dist')))
    return refuse(`${checkout} is no built checkout. Run npm ci and npm run build there.`)
  const missing = missingPrograms()
  if (missing.length > 0)
    throw new LabError(`not installed: ${missing.join(', ')}. Run: ${installCommand}`)
  const logFolder = values.logs === undefined ? undefined : resolve(values.logs)
  if (logFolder !== undefined)
    await mkdir(logFolder, { recursive: true }).catch((cause: unknown) => {
      throw new LabError(`--logs needs a folder: ${(cause as Error).message}`, { cause })
    })
  const report = await measure({ plan: planOf(switchovers, kills), checkout, logFolder })
  process.stdout.write(values.json ? `${JSON.stringify(report)}\n` : drawReport(report))
  // The short form runs on shared machines, which may stall for a second.
  const missed = report.missed.filter((name) => !values.short || name !== 'resumedMs')
  return values.check && missed.length > 0 ? 1 : 0
}

function refuse(problem: string): number {
  process.stderr.write(`error: ${problem}\n`)
  return 2
}

function progress(line: string): void {
  process.stderr.write(`${line}\n`)
}

/** Spreads the kills evenly among the switchovers. */
function planOf(switchovers: number, kills: number): Array<Change['kind']> {
  const length = switchovers + kills
  const killsBefore = (index: number): number => Math.round((index * kills) / length)
  return Array.from({ length }, (_, index) =>
    killsBefore(index + 1) > killsBefore(index) ? 'kill' : 'switchover',
  )
}

async function measure({ plan, checkout, logFolder }: Lab): Promise<Report> {
  const cluster = await PatroniCluster.prepare(enterFolder())
  const nodes = await Nodes.prepare()
  const load = new Load(nodes.ports)
  const changes: Change[] = []
  try {
    progress('starting etcd and three servers under Patroni')
    await cluster.bootstrap({ postgresql: { recovery_conf: lateReplay } })
    await cluster.sql((await cluster.settled()).primary, schema)
    progress('starting four nodes')
    await nodes.start(cluster, checkout)
    load.start()
    const warmUp = await untilAllWrite(load, nodes, warmUpMsMax)
    for (const kind of plan) {
      const change = await changePrimary(cluster, kind)
      changes.push(change)
      const seconds = ((change.endedMs - change.startedMs) / 1000).toFixed(1)
      progress(
        `${changes.length} of ${plan.length}: ${kind}, ${change.from} to ${change.to} in ${seconds} s`,
      )
      await untilAllWrite(load, nodes, resumeWaitMs)
      if (kind === 'kill') cluster.start(change.from)
    }
    // The return of the last old primary is part of the run.
    const { primary } = await cluster.settled()
    await load.stop()
    const rows = await cluster.sql<Row>(primary, rowsQuery)
    const [sum] = await cluster.sql<{ balance: number }>(primary, balanceQuery)
    const ends = await nodes.ends()
    const { events } = load
    const findings = judge({
      events,
      changes,
      warmUp,
      rows,
      balance: sum?.balance ?? NaN,
      nodes: ends,
    })
    return createReport(findings, ends, events)
  } finally {
    if (logFolder !== undefined) {
      await Promise.all([cluster.keepLogs(logFolder), nodes.keepLogs(logFolder)])
      const lines = [...changes, ...load.events].map((event) => `${JSON.stringify(event)}\n`)
      await writeFile(join(logFolder, 'events.jsonl'), lines.join(''))
    }
    await nodes.stop()
    await load.stop()
    await cluster.stop()
  }
}

async function changePrimary(cluster: PatroniCluster, kind: Change['kind']): Promise<Change> {
  const roles = await cluster.settled()
  const startedMs = Date.now()
  if (kind === 'kill') cluster.kill(roles.primary)
  const [times] = await Promise.all([
    cluster.untilWritable(roles.synchronous),
    kind === 'switchover' ? cluster.switchOver(roles) : null,
  ])
  const { primary: from, synchronous: to } = roles
  return { kind, from, to, toPort: cluster.portOf(to), startedMs, ...times }
}

/** Resolves with the time that it waited. */
async function untilAllWrite(load: Load, nodes: Nodes, withinMs: number): Promise<Span> {
  const startedMs = Date.now()
  const isDone = (): boolean => nodes.running.every((node) => load.hasWritten(node, startedMs))
  while (!isDone() && Date.now() < startedMs + withinMs) await delay(pollMs)
  return { startedMs, endedMs: Date.now() }
}
