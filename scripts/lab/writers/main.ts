/**
 * `npm run lab -- writers`: kills a node, and a server, of three that all take writes, under load.
 * docs/LAB.md says what is measured and how.
 */
import { writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { drawTable } from '../../../src/cli/output/table.ts'
import { hasExtension } from '../../../test/support/processes/writing-servers.ts'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { idAt } from '../postgres/events.ts'
import { enterFolder } from '../postgres/folder.ts'
import { Load } from '../postgres/load.ts'
import { milliseconds, plainOutput } from '../postgres/report.ts'
import { database, Deployment, type Site } from './deployment.ts'
import { type Findings, isMet, judge } from './judge.ts'
import { runPortClient } from './port-client.ts'

const usage = `npm run lab -- writers [flags]

Runs three servers that all take writes, with a node beside each, and kills a node or a server under load. Needs: apt-get install -y postgresql-15-pglogical

  --citus        a coordinator and two workers of Citus instead; kills only nodes
  --writes N     writes a second, of each client (default 20)
  --short        wait less at each step
  --logs FOLDER  keep the logs of nodes and servers, and every statement
  --check        exit with 1 when a figure is missed
  --json`

interface Run {
  readonly victim: 'node' | 'server'
  /** Index of the site. */
  readonly at: number
}

interface Lab {
  /** Load before the kill, until the repair, and after it. */
  readonly stepMs: number
  readonly writesPerSecond: number
  readonly logFolder: string | null
}

interface RunReport extends Findings {
  readonly run: string
  readonly isMet: boolean
}

const pglogicalRuns: readonly Run[] = [
  { victim: 'node', at: 0 },
  { victim: 'server', at: 1 },
]
/** A dead server of Citus takes its shards with it, which no routing can hide. */
const citusRuns: readonly Run[] = [
  { victim: 'node', at: 0 },
  { victim: 'node', at: 1 },
]

/** Resolves with the exit code. */
export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      citus: { type: 'boolean', default: false },
      writes: { type: 'string', default: '20' },
      short: { type: 'boolean', default: false },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const writesPerSecond = Number(values.writes)
  if (!(writesPerSecond >= 2 && writesPerSecond <= 1000)) {
    process.stderr.write('error: --writes takes a number from 2 to 1000\n')
    return 2
  }
  const engine = values.citus ? 'citus' : 'pglogical'
  if (!hasExtension(engine)) throw new LabError(`${engine} is not installed`)
  const lab: Lab = {
    stepMs: values.short ? 2000 : 6000,
    writesPerSecond,
    logFolder: values.logs === undefined ? null : resolve(values.logs),
  }
  enterFolder()
  const deployment = await Deployment.create(engine)
  await deployment.settled()
  const reports: RunReport[] = []
  for (const run of values.citus ? citusRuns : pglogicalRuns)
    reports.push(await measure(deployment, run, lab))
  await deployment.remove()
  process.stdout.write(values.json ? `${JSON.stringify(reports)}\n` : draw(reports))
  return values.check && reports.some((report) => !report.isMet) ? 1 : 0
}

async function measure(
  deployment: Deployment,
  { victim, at }: Run,
  { stepMs, writesPerSecond, logFolder }: Lab,
): Promise<RunReport> {
  const site = deployment.sites[at] as Site
  const run = `${victim} ${site.name} killed`
  process.stderr.write(`${run}\n`)
  const firstId = idAt(Date.now())
  const stopClients = await startClients(deployment, writesPerSecond)
  await delay(stepMs)
  const killedAtMs = Date.now()
  if (victim === 'node') deployment.killNode(site)
  else deployment.killServer(site)
  await delay(stepMs)
  await (victim === 'node' ? deployment.startNode(site) : deployment.startServer(site))
  await delay(stepMs)
  const stoppedAtMs = Date.now()
  const { reads, writes } = await stopClients()
  const failures = [...reads, ...writes].flatMap(({ client, kind, failure }) =>
    failure === null ? [] : [`${client}, ${kind}: ${failure.code}: ${failure.message}`],
  )
  for (const [text, same] of Map.groupBy(failures, (one) => one))
    process.stderr.write(`  ${same.length} × ${text}\n`)
  if (logFolder !== null) {
    const folder = join(logFolder, `${victim}-${site.name}`)
    await deployment.keepLogs(folder)
    const events = [{ killedAtMs }, ...reads, ...writes].map((event) => JSON.stringify(event))
    await writeFile(join(folder, 'statements.jsonl'), `${events.join('\n')}\n`)
  }
  await deployment.settled()
  const findings = judge({
    reads,
    writes,
    ownClients: [`library@${site.name}`, `port@${site.name}`],
    serverIds: await deployment.ids(firstId),
    killedAtMs,
    stoppedAtMs,
  })
  return { run, ...findings, isMet: isMet(findings) }
}

/** Starts a library client and a PostgreSQL client at each site. Resolves with their stop. */
async function startClients(
  { sites, mesh }: Deployment,
  writesPerSecond: number,
): Promise<() => Promise<Pick<Load, 'reads' | 'writes'>>> {
  const from = (at: number): Site[] => [...sites.slice(at), ...sites.slice(0, at)]
  const load = new Load()
  await load.start(
    sites.map(({ name }, at) => ({
      name: `library@${name}`,
      digit: at,
      nodes: from(at).map(({ address }) => address),
      keyringDir: join(mesh.folder, 'key'),
      database,
      readsPerSecond: writesPerSecond / 2,
      writesPerSecond,
      maxStalenessMs: 5000,
    })),
  )
  const stop = new AbortController()
  const portClients = sites.map(({ name }, at) =>
    runPortClient(
      {
        name: `port@${name}`,
        digit: sites.length + at,
        urls: from(at).map((site) => `postgres://mesh@${site.postgresAddress}/${database}`),
        writesPerSecond,
      },
      stop.signal,
    ),
  )
  return async () => {
    stop.abort()
    await load.stop()
    return { reads: load.reads, writes: load.writes.concat(...(await Promise.all(portClients))) }
  }
}

function draw(reports: readonly RunReport[]): string {
  const figures = [
    ...['statements', 'errors, others', 'errors, own', 'pause, others', 'pause, own'],
    ...['missing', 'twice'],
  ].map((title) => ({ title, align: 'right' as const }))
  const rows = reports.map((report) => [
    report.run,
    ...[report.statements, report.otherErrors, report.ownErrors].map(String),
    ...[report.otherPauseMs, report.ownPauseMs].map(milliseconds),
    ...[report.missingWrites, report.repeatedWrites].map(String),
    report.isMet ? 'met' : 'MISSED',
  ])
  return drawTable([{ title: 'run' }, ...figures, { title: 'verdict' }], rows, plainOutput)
}
