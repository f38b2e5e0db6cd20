/**
 * `npm run lab -- postgres`: breaks PostgreSQL servers and nodes under load, and compares what the
 * clients were told with what the servers have. docs/LAB.md says what is measured and how.
 */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { database, Deployment, type NodeName, serverNames } from './deployment.ts'
import { type ClientSettings, idAt } from './events.ts'
import { enterFolder } from './folder.ts'
import { judge } from './judge.ts'
import { Load } from './load.ts'
import { drawReports, isWrongData, missedFigures, type RunReport } from './report.ts'
import { type Aftermath, type Pace, type Run, runs } from './runs.ts'

const usage = `npm run lab -- postgres [RUN…] [flags]

Runs a primary, two replicas and four nodes, breaks one of them under load, and compares what clients were told with what the servers have. Needs: apt-get install -y postgresql

  RUN            ${Object.keys(runs).join(', ')} (default all)
  --reads N      reads a second, of all clients (default 50)
  --writes N     writes a second, of all clients (default 30)
  --short        wait less at each step, and by default leave out promotion, which old-primary-returns contains
  --logs FOLDER  keep the logs of nodes and servers, and every statement
  --check        exit with 1 when any figure is missed; wrong data always does
  --json`

/** Delay behind the primary that reads accept, with `max-staleness` and without. */
const acceptedDelayMs = { default: 5000, bounded: 5000 }
/** Nodes that client programs enter by; each goes on with the others when its own dies. */
const entries: readonly NodeName[] = ['app', 'db2', 'db3']
const longPace: Pace = { beforeMs: 3000, brokenMs: 3000, afterMs: 12_000 }
const shortPace: Pace = { beforeMs: 1000, brokenMs: 1500, afterMs: 3000 }

type Rates = Pick<ClientSettings, 'readsPerSecond' | 'writesPerSecond'>

interface Lab {
  readonly pace: Pace
  /** Of all clients together. */
  readonly rates: Rates
  readonly logFolder: string | null
}

/** Resolves with the exit code. */
export async function runLab(args: readonly string[]): Promise<number> {
  const { values, positionals } = readFlags(usage, {
    args: [...args],
    allowPositionals: true,
    options: {
      reads: { type: 'string', default: '50' },
      writes: { type: 'string', default: '30' },
      short: { type: 'boolean', default: false },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const unknown = positionals.find((name) => !Object.hasOwn(runs, name))
  if (unknown !== undefined) {
    process.stderr.write(`error: there is no run ${unknown}\n\n${usage}\n`)
    return 2
  }
  const rates = { readsPerSecond: Number(values.reads), writesPerSecond: Number(values.writes) }
  if (!Object.values(rates).every((rate) => rate > 0 && rate <= 1000)) {
    process.stderr.write(`error: --reads and --writes take a number up to 1000\n`)
    return 2
  }
  if (postgresBin === null) throw new LabError('no PostgreSQL server is installed')
  const logFolder = values.logs === undefined ? null : resolve(values.logs)
  enterFolder()
  const names = positionals.length > 0 ? positionals : defaultRuns(values.short)
  const lab: Lab = { pace: values.short ? shortPace : longPace, rates, logFolder }
  const reports = await measureAll(names, lab)
  process.stdout.write(values.json ? `${JSON.stringify(reports)}\n` : drawReports(reports))
  const missed = reports.flatMap((report) => report.missed)
  return missed.some((figure) => values.check || isWrongData(figure)) ? 1 : 0
}

/** The return of the old primary begins with the same promotion. */
function defaultRuns(isShort: boolean): string[] {
  return Object.keys(runs).filter((name) => !isShort || name !== 'promotion')
}

async function measureAll(names: readonly string[], lab: Lab): Promise<RunReport[]> {
  const reports: RunReport[] = []
  let deployment: Deployment | null = null
  for (const name of names) {
    const run = runs[name] as Run
    process.stderr.write(`${name}\n`)
    deployment ??= await Deployment.create()
    await deployment.settled()
    const report = await measure(deployment, name, lab)
    reports.push(report)
    for (const [failure, count] of Object.entries(report.failures))
      process.stderr.write(`  ${count} × ${failure}\n`)
    if (run.isFailover !== true) continue
    await deployment.remove()
    deployment = null
  }
  await deployment?.remove()
  return reports
}

async function measure(
  deployment: Deployment,
  name: string,
  { pace, rates, logFolder }: Lab,
): Promise<RunReport> {
  const run = runs[name] as Run
  const firstId = idAt(Date.now())
  const load = new Load()
  await load.start(clientsOf(deployment, rates))
  await delay(pace.beforeMs)
  const aftermath = await run.act(deployment, pace)
  await delay(pace.afterMs)
  await load.stop()
  const { reads, writes } = load
  if (logFolder !== null) {
    const folder = join(logFolder, name)
    await deployment.keepLogs(folder)
    const lines = [...reads, ...writes].map((event) => JSON.stringify(event))
    writeFileSync(join(folder, 'statements.jsonl'), `${lines.join('\n')}\n`)
  }
  const findings = judge({
    reads,
    writes,
    acceptedDelayMs,
    writableAtMs: aftermath.writableAtMs,
    ...(await idsOf(deployment, { run, aftermath, firstId })),
  })
  const failures: Record<string, number> = {}
  for (const { kind, failure } of [...reads, ...writes]) {
    if (failure === null) continue
    const text = `${kind}: ${failure.code}: ${failure.message}`
    failures[text] = (failures[text] ?? 0) + 1
  }
  const missed = missedFigures(findings, run.targetResumedMs)
  return { run: name, title: run.title, ...findings, failures, missed }
}

/** Asks every server itself; after a failover the old primary, too. */
async function idsOf(
  deployment: Deployment,
  {
    run,
    aftermath: { unreplicated = [] },
    firstId,
  }: { readonly run: Run; readonly aftermath: Aftermath; readonly firstId: number },
) {
  const primary = run.isFailover === true ? 'db2' : 'db1'
  if (run.isFailover === true) {
    await deployment.stopNodes()
    if (!(await deployment.isAnswering('db1'))) await deployment.startServer('db1')
  }
  const others = serverNames.filter((name) => name !== primary)
  return {
    primaryIds: await deployment.idsOn(primary, firstId),
    otherIds: (await Promise.all(others.map((name) => deployment.idsOn(name, firstId)))).flat(),
    unreplicatedIds: new Set(await deployment.idsOf('db1', unreplicated)),
  }
}

function clientsOf(
  deployment: Deployment,
  { readsPerSecond, writesPerSecond }: Rates,
): ClientSettings[] {
  return entries.map((entry, index) => ({
    name: `client${index + 1}`,
    digit: index,
    nodes: [entry, ...entries.filter((other) => other !== entry)].map((node) =>
      deployment.addressOf(node),
    ),
    keyringDir: join(deployment.mesh.folder, 'key'),
    database,
    readsPerSecond: readsPerSecond / entries.length,
    writesPerSecond: writesPerSecond / entries.length,
    maxStalenessMs: acceptedDelayMs.bounded,
  }))
}
