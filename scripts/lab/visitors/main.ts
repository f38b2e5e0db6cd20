/** `npm run lab -- visitors`: application nodes come and go. docs/LAB.md has the rules. */
import { cp } from 'node:fs/promises'
import { resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type pg from 'pg'
import { APPLICATION_RETENTION_MS } from '../../../src/mesh/membership/core/members/lifecycle.ts'
import type { AlertView } from '../../../src/monitoring/alerts/views.ts'
import { TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { readFlags } from '../../flags.ts'
import { DATA_NODES, Site, type Sizes, withClient } from './site.ts'

const GROUP = 5
const STAY_MS = 2_000
/** A longer time without a confirmed write is a stop. One stop may last up to `TAKEOVER_MS`. */
const STOP_MS = 3_000
const TAKEOVER_MS = 15_000
/** Allowed growth of a data node. V8 leaves up to 80 MB of garbage uncollected. */
const GROWTH_MAX: Sizes = { members: 0, metrics: 30, residentMb: 80, folderKb: 4 }
/** Alerts that the lab ignores, because all its nodes load one host. */
const ALERTS_OF_THE_HOST = new Set(['cpu', 'memory', 'disk'])

const usage = `npm run lab -- visitors [flags]

Three data nodes take writes, while 100 application nodes start in groups of ${GROUP}, serve a client, and are stopped or killed. The primary is killed, and stays down for a third of them.

  --short            20 application nodes
  --checkout FOLDER  run the nodes of another built checkout, without stating roles
  --logs FOLDER      keep the logs of the data nodes
--check            end with code 1 on a violation`

class Ledger {
  readonly confirmed: string[] = []
  readonly stopsMs: number[] = []
  failures = 0
  isOver = false

  async write(client: pg.Client): Promise<void> {
    // The first statement starts the parser.
    await client.query('INSERT INTO ledger VALUES ($1)', ['first'])
    let lastMs = performance.now()
    for (let count = 0; !this.isOver; count++) {
      await delay(100)
      try {
        await client.query('INSERT INTO ledger VALUES ($1)', [`write ${count}`])
        this.confirmed.push(`write ${count}`)
        this.#noteGap(lastMs)
        lastMs = performance.now()
      } catch {
        this.failures++
      }
    }
    this.#noteGap(lastMs)
  }

  #noteGap(sinceMs: number): void {
    const gapMs = Math.round(performance.now() - sinceMs)
    if (gapMs > STOP_MS) this.stopsMs.push(gapMs)
  }
}

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      short: { type: 'boolean', default: false },
      checkout: { type: 'string' },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
    },
  })
  const site = new Site(await TestMesh.create(), values.checkout && resolve(values.checkout))
  try {
    await site.setUp()
    const violations = await run(site, (values.short ? 20 : 100) / GROUP, !values.checkout)
    for (const violation of violations) console.log(`VIOLATION: ${violation}`)
    if (violations.length === 0) console.log('No violation.')
    return values.check && violations.length > 0 ? 1 : 0
  } finally {
    if (values.logs !== undefined)
      for (const name of DATA_NODES)
        await cp(site.node(name).logPath, resolve(values.logs, `${name}.log`))
    await site.mesh.stop()
  }
}

/** Sizes are first taken after the takeover, which has metrics and files of its own. */
async function run(site: Site, groups: number, statesRoles: boolean): Promise<string[]> {
  const violations: string[] = []
  const ledger = new Ledger()
  const writing = withClient(site.node('db3'), (client) => ledger.write(client))
  let visitors = 0
  const visit = async (): Promise<void> => {
    const name = `app${++visitors}`
    const args = statesRoles && visitors % 4 === 0 ? ['--role', 'application'] : []
    const signal = visitors % 3 === 0 ? 'SIGTERM' : 'SIGKILL'
    await site.visit(name, { args, signal, stayMs: STAY_MS }).catch((error: unknown) => {
      violations.push(`${name}: ${String(error)}`)
    })
  }
  const visitUntil = async (group: number): Promise<void> => {
    while (visitors < group * GROUP) await Promise.all(Array.from({ length: GROUP }, visit))
    process.stderr.write(`${visitors} application nodes have come and gone\n`)
  }
  const measure = async (): Promise<Sizes[]> => {
    await delay(APPLICATION_RETENTION_MS + 15_000)
    const sizes = await Promise.all(DATA_NODES.map((name) => site.sizes(name)))
    console.table(Object.fromEntries(DATA_NODES.map((name, at) => [name, sizes[at]])))
    return sizes
  }
  await until('the first write', () => ledger.confirmed.length)
  await visitUntil(1)
  site.node('db1').child.kill('SIGKILL')
  await visitUntil(1 + Math.round(groups / 3))
  await site.startData('db1')
  await visitUntil(2 + Math.round(groups / 3))
  const before = await measure()
  await visitUntil(groups)
  const after = await measure()
  ledger.isOver = true
  await writing
  return [
    ...violations,
    ...growthViolations(before, after),
    ...(await writeViolations(site, ledger)),
    ...(await meshViolations(site)),
  ]
}

function growthViolations(before: readonly Sizes[], after: readonly Sizes[]): string[] {
  return DATA_NODES.flatMap((name, at) =>
    (Object.keys(GROWTH_MAX) as Array<keyof Sizes>).flatMap((size) => {
      const growth = (after[at]?.[size] ?? NaN) - (before[at]?.[size] ?? NaN)
      return growth <= GROWTH_MAX[size] ? [] : [`${name}: ${size} grew by ${growth}`]
    }),
  )
}

async function writeViolations(
  site: Site,
  { confirmed, failures, stopsMs }: Ledger,
): Promise<string[]> {
  console.log(
    `${confirmed.length} writes, ${failures} failed; stops in ms: ${stopsMs.join(', ') || 'none'}`,
  )
  const { rows } = await withClient(site.node('db3'), (client) =>
    client.query<{ entry: string }>('SELECT entry FROM ledger'),
  )
  const stored = new Set(rows.map(({ entry }) => entry))
  const lost = confirmed.filter((entry) => !stored.has(entry)).length
  const hasStopped = stopsMs.length > 1 || stopsMs.some((stopMs) => stopMs > TAKEOVER_MS)
  return [
    ...(lost > 0 ? [`${lost} confirmed writes are lost`] : []),
    ...(hasStopped ? ['writes stopped beyond one takeover'] : []),
  ]
}

async function meshViolations(site: Site): Promise<string[]> {
  const violations: string[] = []
  for (const name of DATA_NODES) {
    const add = (text: string): number => violations.push(`${name}: ${text}`)
    const { coordination } = await site.node(name).status()
    const voters = coordination?.voters
      .map((voter) => voter.name)
      .sort()
      .join()
    if (voters !== DATA_NODES.join()) add(`the voters are ${voters}`)
    const { alerts } = (await (await site.get(name, '/api/v1/alerts')).json()) as {
      alerts: AlertView[]
    }
    for (const { rule, subject, state } of alerts)
      if (state === 'firing' && !ALERTS_OF_THE_HOST.has(rule)) add(`alert ${rule} ${subject}`)
    for (const { type } of await site.node(name).meshEvents())
      if (type === 'quorum-lost' || type === 'partition-suspected') add(type)
    const metrics = await (await site.get(name, '/metrics')).text()
    const named = /^.*"app\d+".*$/m.exec(metrics)
    if (named !== null) add(`the metrics keep ${named[0]}`)
  }
  return violations
}
