/**
 * `npm run lab -- parity --week`: an operator changes servers and nodes while an application runs,
 * directly and through the nodes. docs/LAB.md has the rules.
 */
import { spawnSync } from 'node:child_process'
import { mkdir } from 'node:fs/promises'
import { delimiter, join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { TestMesh, until } from '../../../../test/support/processes/nodes.ts'
import { LabError } from '../../lab-error.ts'
import { installCommand, missingPrograms, PatroniCluster } from '../../patroni/cluster.ts'
import { serverNames } from '../../postgres/deployment.ts'
import { enterFolder } from '../../postgres/folder.ts'
import { Application, CONNECTION_LIFETIME_MS } from './application.ts'
import { type Evidence, type History, judge, type Side, SIDES, type Step } from './judge.ts'
import { Nodes } from './nodes.ts'
import { drawWeek } from './report.ts'
import { Servers } from './servers.ts'
import { type Action, EFFECT_TIMEOUT_MS, STEPS, type Week } from './steps.ts'

interface WeekOptions {
  readonly oldBin: string
  readonly checkout: string | undefined
  readonly logFolder: string | undefined
}

/** Resolves with true if the week has passed. */
export async function runWeek({ oldBin, checkout, logFolder }: WeekOptions): Promise<boolean> {
  const missing = missingPrograms()
  if (missing.length > 0)
    throw new LabError(`not installed: ${missing.join(', ')}. Run: ${installCommand}`)
  const newBin = findNewerThan(versionIn(oldBin))
  if (logFolder !== undefined) await mkdir(logFolder, { recursive: true })
  process.stdout.write(`PostgreSQL ${versionIn(oldBin)} to ${versionIn(newBin)}\n`)

  const folder = enterFolder()
  const cluster = await PatroniCluster.prepare(folder)
  const mesh = await TestMesh.create()
  const servers = new Servers(folder, cluster)
  const nodes = new Nodes(mesh, servers, checkout)
  const direct = new Application('direct', () => ({
    port: cluster.portOf(servers.primary),
    password: servers.applicationPassword,
    ssl: { ca: servers.secrets.authorities },
  }))
  const relayed = new Application('relayed', () => ({
    port: nodes.port,
    password: servers.applicationPassword,
    ssl: false,
  }))
  try {
    await servers.start(oldBin)
    const { synchronous } = await cluster.settled()
    await nodes.start(serverNames.filter((name) => name !== synchronous))
    const evidence = await measure({ servers, nodes, direct, relayed, oldBin, newBin })
    const violations = judge(evidence)
    process.stdout.write(drawWeek(evidence, violations))
    return violations.length === 0
  } finally {
    if (logFolder !== undefined)
      await Promise.all([cluster.keepLogs(logFolder), nodes.keepLogs(logFolder)])
    await Promise.all([mesh.stop(), cluster.stop(), direct.stop(), relayed.stop()])
  }
}

/** The major version of the folder's pg_upgrade; 0 if it has none. */
function versionIn(bin: string): number {
  const { status, stdout } = spawnSync(join(bin, 'pg_upgrade'), ['--version'])
  return status === 0 ? Number(/\d+/.exec(String(stdout))) : 0
}

function findNewerThan(version: number): string {
  const named = process.env['PG_NEW_BIN']
  const folders = named === undefined ? (process.env['PATH'] ?? '').split(delimiter) : [named]
  const found = folders.find((folder) => versionIn(folder) > version)
  if (found !== undefined) return resolve(found)
  throw new LabError(
    `${named ?? 'PATH'} has no pg_upgrade newer than ${version}; set PG_NEW_BIN to its folder`,
  )
}

async function measure(week: Week): Promise<Evidence> {
  const steps: Step[] = []
  let startedMs = performance.now()
  for (const side of SIDES) week[side].start()
  for (const [name, action] of STEPS) {
    const failures = await runStep(week, action)
    if (steps.length === STEPS.length - 1) await Promise.all(SIDES.map((side) => week[side].stop()))
    const endedMs = performance.now()
    steps.push({ name, startedMs, endedMs, failures })
    const seconds = Math.round((endedMs - startedMs) / 1000)
    process.stderr.write(`${[`${name}: ${seconds} s`, ...failures].join('; ')}\n`)
    startedMs = endedMs
  }
  const historyOf = async (side: Side): Promise<History> => {
    const rows = await week.servers.sql<{ id: number }>(`SELECT id FROM ${side}`)
    return { events: week[side].events, ledger: rows.map(({ id }) => id) }
  }
  return { steps, direct: await historyOf('direct'), relayed: await historyOf('relayed') }
}

/** A step lasts until both pools have renewed their connections without an error. */
async function runStep(week: Week, action: Action): Promise<string[]> {
  const failures: string[] = []
  const record = (error: unknown): void => {
    failures.push((error as Error).message)
  }
  await action(week).catch(record)
  await delay(CONNECTION_LIFETIME_MS)
  for (const side of SIDES) {
    const isWell = (): boolean => week[side].isWellSince(performance.now() - CONNECTION_LIFETIME_MS)
    await until(`the ${side} application to work`, isWell, EFFECT_TIMEOUT_MS).catch(record)
  }
  return [...failures, ...week.nodes.ended.map((name) => `${name} has ended`)]
}
