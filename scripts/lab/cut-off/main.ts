/**
 * `npm run lab -- cut-off`: the clients of the Patroni lab, while a node and its PostgreSQL replica
 * lose their network. docs/LAB.md has the rules.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { eventually } from '../copies/site.ts'
import { LabError } from '../lab-error.ts'
import { checkMachine } from '../ownership.ts'
import type { Row } from '../patroni/events.ts'
import { balanceQuery, Load, rowsQuery } from '../patroni/load.ts'
import { serverNames } from '../postgres/deployment.ts'
import { enterFolder } from '../postgres/folder.ts'
import { printReport, type Report } from '../report.ts'
import { type Cut, CUT_NODE, isReadAtCutNode, judgeCuts } from './judge.ts'
import { Site } from './site.ts'

const INSTALL = 'apt-get install -y postgresql iproute2 nftables'

const usage = `npm run lab -- cut-off [flags]

Cuts a node and its PostgreSQL replica off, while clients write at another node and read there.
Needs root and: ${INSTALL}

  --short            two cuts instead of six
  --checkout FOLDER  run the nodes of another built checkout
  --check            end with code 1 on a violation`

const CUT_HOST = serverNames.indexOf(CUT_NODE)
/** Cuts end before and after the mesh's verdict on a silent member, and after TCP's timeouts. */
const CUTS_MS = [1_000, 12_000, 2_500, 5_000, 40_000, 70_000]
const SHORT_CUTS = 2
/** Reads also have to be current on a sound network. */
const CALM_MS = 3_000

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      short: { type: 'boolean', default: false },
      checkout: { type: 'string' },
      check: { type: 'boolean', default: false },
    },
  })
  const checkout = values.checkout === undefined ? undefined : resolve(values.checkout)
  if (postgresBin === null) throw new LabError(`PostgreSQL is not installed. Run: ${INSTALL}`)
  checkMachine([])
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-cut-off-'))
  process.stderr.write(`cut-off, in ${folder}\n`)
  enterFolder()
  const site = new Site(folder)
  const load = new Load(site.ports)
  let report: Report
  try {
    await site.start(checkout)
    report = await play(site, load, values.short ? CUTS_MS.slice(0, SHORT_CUTS) : CUTS_MS)
  } finally {
    await Promise.all([load.stop(), site.stop()])
    const lines = load.events.map((event) => `${JSON.stringify(event)}\n`)
    await writeFile(join(folder, 'events.jsonl'), lines.join(''))
  }
  printReport(report, { name: 'cut-off', seed: 0, folder, isJson: false })
  if (report.violations.length === 0) await rm(folder, { recursive: true })
  return values.check && report.violations.length > 0 ? 1 : 0
}

async function play(site: Site, load: Load, cutsMs: readonly number[]): Promise<Report> {
  const warmUpMs = Date.now()
  load.start()
  const warmUp = { startedMs: warmUpMs, endedMs: await untilWell(site, load) }
  const cuts: Cut[] = []
  for (const cutMs of cutsMs) {
    await delay(CALM_MS)
    process.stderr.write(`  cutting ${CUT_NODE} off for ${cutMs / 1000} s\n`)
    site.network.cut([CUT_HOST])
    const startedMs = Date.now()
    await delay(cutMs)
    const repairedMs = Date.now()
    site.network.cut([])
    cuts.push({ startedMs, repairedMs, endedMs: await untilWell(site, load) })
  }
  await delay(CALM_MS)
  await load.stop()
  const rows = await site.sql<Row>(rowsQuery)
  const [sum] = await site.sql<{ balance: number }>(balanceQuery)
  const balance = sum?.balance ?? NaN
  return judgeCuts({ events: load.events, warmUp, rows, balance, nodes: site.ends() }, cuts)
}

/** Returns the time at which all clients write, and the replica of `CUT_NODE` answers there. */
async function untilWell({ servers }: Site, load: Load): Promise<number> {
  const sinceMs = Date.now()
  return await eventually('all clients to work', () => {
    const idle = serverNames.find((node) => !load.hasWritten(node, sinceMs))
    if (idle !== undefined) throw new Error(`not all of them write at ${idle}`)
    const reads = load.events.filter(isReadAtCutNode).filter((read) => read.startedMs >= sinceMs)
    if (!reads.some(({ foundAtPort }) => foundAtPort === servers[CUT_HOST]?.port))
      throw new Error(`the replica answers no read at ${CUT_NODE}: ${JSON.stringify(reads.at(-1))}`)
    return Date.now()
  })
}
