/** `rdb doctor`: checks the host, the configuration, the data folder and the mesh. */
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { versionText } from '../../../base/core/version-text.ts'
import type { StartFile } from '../../../node/restarts/start-file.ts'
import { MeshError } from '../../../base/errors.ts'
import type { NodeOptions } from '../../../node/config/options.ts'
import type { OptionSources } from '../../../node/config/sources.ts'
import { CONFIG_ENV } from '../../../node/config/table.ts'
import { softwareBuild, softwareVersion } from '../../../base/version.ts'
import { dataDirOf, viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import { cpuWaitFindings } from './cpu-wait-check.ts'
import { fail, type Finding, type Level, ok } from './finding.ts'
import type { NodesView } from '../../../databases/views.ts'
import { farPrimaryFindings, tunnelFindings } from './read-checks.ts'
import type { MeshAnswers } from './mesh-checks.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted, wrapWords } from '../../output/format.ts'

const levelStyles = { ok: 'green', warn: 'yellow', fail: 'red' } as const

interface Flags extends ViewFlags {
  readonly config?: string
}

interface Report {
  readonly ok: boolean
  readonly counts: Readonly<Record<Level, number>>
  readonly findings: readonly Finding[]
}

export function configureDoctor(command: Command, context: CliContext): void {
  command.option('--config <file>', 'configuration file of the node (env REEDBASE_CONFIG)')
  viewCommand(command, context, {
    notes: `Checks the host, the configuration and the data folder. If a node is running, it also checks the mesh as that node sees it. Otherwise it checks the ports and seeds of the last start or, without one, of the configuration. Changes nothing. Exits with code 1 if a check fails.`,
    examples: [
      'rdb doctor',
      'rdb doctor --config /etc/reedbase.yaml',
      `rdb doctor --json | jq '.findings[] | select(.level != "ok")'`,
    ],
    look: async (node, flags: Flags): Promise<Report> => {
      const findings = await examine(node, flags, context)
      const count = (level: Level): number =>
        findings.filter((finding) => finding.level === level).length
      const counts = { ok: count('ok'), warn: count('warn'), fail: count('fail') }
      return { ok: counts.fail === 0, counts, findings }
    },
    text: (report) => reportText(report, context.stdout),
    exitCode: (report) => (report.ok ? 0 : 1),
  })
}

async function examine(node: LocalNode, flags: Flags, context: CliContext): Promise<Finding[]> {
  const [host, folder, network, access, sockets] = await Promise.all([
    import('./host-checks.ts'),
    import('./folder-checks.ts'),
    import('./network-checks.ts'),
    import('./access-checks.ts'),
    import('./socket-checks.ts'),
  ])
  const { env, cwd } = context
  const isNamed = flags.config !== undefined || env[CONFIG_ENV] !== undefined
  // A configuration file that the user names may set the data folder. The default file lies in the
  // data folder.
  const mayConfigSetFolder = isNamed && flags.dataDir === undefined && flags.node === undefined
  const configured = await loadConfiguration(
    () => ({
      flags: { config: flags.config, dataDir: mayConfigSetFolder ? undefined : node.dataDir },
      env,
      cwd,
    }),
    'there is no configuration file, and the environment is valid',
  )
  const configuredDir = configured.options?.dataDir ?? node.dataDir
  const dataDir =
    mayConfigSetFolder && configuredDir !== dataDirOf({}, { env: {}, cwd })
      ? configuredDir
      : node.dataDir
  const state = await folder.examineFolder(dataDir)
  const { options, finding } =
    isNamed || configured.options === null || state.lastStart === null
      ? configured
      : await lastConfiguration(state.lastStart, dataDir)
  const served = await servedNames(node.at(dataDir), state, options)
  const pid = state.isAnswering ? (state.runtime?.pid ?? null) : null
  const found = [
    ...(await host.softwareFindings()),
    finding,
    ...state.findings,
    ...(options === null
      ? []
      : await startFindings({ ...options, dataDir }, { isRunning: state.isAnswering })),
    ...(state.isAnswering
      ? [
          ...(await meshFindings(node.at(dataDir), options)),
          ...discoveryFindings(options, served),
          ...(await servedTableFindings(node.at(dataDir), context)),
        ]
      : options === null
        ? []
        : await network.networkFindings({ ...options, dataDir })),
    ...folder.unmergedFindings(dataDir),
    ...(await folder.leftCopyFindings(dataDir, served)),
    ...(options === null ? [] : await access.readerRoleFindings({ ...options, dataDir })),
    ...sockets.socketFindings(options?.databases ?? []),
    host.yearFinding(context.wallMs()),
    state.exists ? await host.diskFinding(dataDir) : null,
    await host.filesFinding(pid),
    ...(state.isAnswering ? await cpuWaitFindings(node.at(dataDir)) : []),
    await host.udpBufferFinding(),
  ].filter((one) => one !== null)
  const areas = [...new Set(found.map(({ area }) => area))]
  return areas.flatMap((area) => found.filter((one) => one.area === area))
}

/** The databases that the node serves, or will serve at its next start; null if unknown. */
async function servedNames(
  node: LocalNode,
  { isAnswering }: { readonly isAnswering: boolean },
  options: NodeOptions | null,
): Promise<readonly string[] | null> {
  const { loadMeshSettings } = await import('../../../node/mesh-settings/settings-file.ts')
  try {
    if (isAnswering) {
      const { databases, listedServers } = await node.ask('status')
      return [...databases.map(({ name }) => name), ...listedServers.map((one) => one.database)]
    }
    if (options === null) return null
    const { records } = await loadMeshSettings(node.dataDir)
    const shared = [...records.values()].filter(({ value }) => value?.includes('follow=') === true)
    return [
      ...options.databases.map(({ name }) => name),
      ...shared.map(({ key }) => key.slice(key.indexOf('.') + 1)),
    ]
  } catch (error) {
    // Other checks report a node that does not answer, and a folder that cannot be read.
    if (!(error instanceof MeshError) || node.signal.aborted) throw error
    return null
  }
}

/** Reports an entry `*` that has given the running node no database. */
function discoveryFindings(
  options: NodeOptions | null,
  served: readonly string[] | null,
): Finding[] {
  if (options?.allDatabases === undefined || served === null) return []
  const named = new Set(options.databases.map(({ name }) => name))
  if (served.some((name) => !named.has(name))) return []
  const remedy = "Check the server and the login in its URL. The node's log has the reason."
  return [{ area: 'databases', level: 'warn', text: 'the entry * serves no database', remedy }]
}

/** Checks whether the next start would succeed. Connects to servers only if no node runs. */
async function startFindings(
  options: NodeOptions,
  { isRunning }: { readonly isRunning: boolean },
): Promise<Finding[]> {
  const { checkStart } = await import('../../../node/check-start.ts')
  const problems = await checkStart(options, { connects: !isRunning })
  const findings = problems.map(({ area, isRefusal, text, nextStep }): Finding => ({
    area,
    level: isRefusal ? 'fail' : 'warn',
    text: text.replace(/\.$/, ''),
    remedy: nextStep,
  }))
  // A running node reports its unreadable tables itself.
  if (isRunning) return findings
  const { parquetFindings } = await import('./table-checks.ts')
  const files = options.databases.map(({ name, path }) => parquetFindings(name, path))
  return [...findings, ...(await Promise.all(files)).flat()]
}

/** Asks the running node for the tables of its data files. */
async function servedTableFindings(node: LocalNode, context: CliContext): Promise<Finding[]> {
  const { noticeFindings, tableFindings } = await import('./table-checks.ts')
  const { readReports } = await import('../databases/tables.ts')
  try {
    const { databases } = await node.ask('status')
    const served = databases.filter(({ engine, ready }) => engine === 'duckdb' && ready)
    const findings = served.map(async ({ name: database }) => {
      const known = await node.ask('tables', { database })
      const hasFiles = known.some(({ files }) => files.length > 0)
      const reports = hasFiles ? await readReports(node, context, database) : known
      return [...tableFindings(database, reports), ...noticeFindings(database, reports)]
    })
    return (await Promise.all(findings)).flat()
  } catch (error) {
    if (!(error instanceof MeshError) || node.signal.aborted) throw error
    return [fail('databases', error.message, error.nextStep)]
  }
}

interface Configuration {
  readonly options: NodeOptions | null
  readonly finding: Finding
}

/** Loads the options of the last start, which may differ from this shell's environment. */
async function lastConfiguration(
  { args, env, cwd }: StartFile,
  dataDir: string,
): Promise<Configuration> {
  const { startFlagsOf } = await import('../node/start.ts')
  return await loadConfiguration(
    () => ({ flags: { ...startFlagsOf(args, 'start.json'), dataDir }, env, cwd }),
    'there is no configuration file, and the options of the last start are valid',
  )
}

async function loadConfiguration(
  sources: () => OptionSources,
  withoutFile: string,
): Promise<Configuration> {
  const { loadNodeConfiguration } = await import('../../../node/config/options.ts')
  try {
    const { options, file } = loadNodeConfiguration(sources())
    const text = existsSync(file) ? `${file} is valid` : withoutFile
    return { options, finding: ok('configuration', text) }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    return { options: null, finding: fail('configuration', error.message, error.nextStep) }
  }
}

async function meshFindings(node: LocalNode, options: NodeOptions | null): Promise<Finding[]> {
  const checks = await import('./mesh-checks.ts')
  let answers: MeshAnswers
  let views: NodesView[]
  try {
    const [status, members, databases, keys, reachability, pathChecks] = await Promise.all([
      node.ask('status'),
      node.ask('members'),
      node.ask('databases'),
      node.ask('keys-list', { mesh: true }),
      node.ask('reachability', { mesh: true }),
      node.ask('path-checks'),
    ])
    answers = { status, members, databases, keys, reachability, pathChecks }
    views = []
    for (const { name: database, copies } of databases)
      if (
        copies.some(
          ({ engine, isLocal, isListed }) => engine === 'postgres' && !isLocal && !isListed,
        )
      )
        views.push(await node.ask('nodes', { database }))
  } catch (error) {
    if (!(error instanceof MeshError) || node.signal.aborted) throw error
    return [fail('node', error.message, error.nextStep)]
  }
  const { lostAddressFinding, seedPacketFindings } = await import('./network-checks.ts')
  const lost = options && (await lostAddressFinding(options.listen, answers.status.listen.udp))
  const version = versionText(softwareVersion, softwareBuild)
  // A node may be alone because the member table does not get through to it.
  const seeds = answers.pathChecks.length === 0 ? (options?.seeds ?? []) : []
  return [
    ...(lost === null ? [] : [lost]),
    ...checks.meshFindings(answers, { version }),
    ...tunnelFindings(views, answers.status),
    ...farPrimaryFindings(views),
    ...(await seedPacketFindings(seeds)),
  ]
}

function reportText({ findings, counts }: Report, output: TextOutput): string {
  const width = Math.max(...findings.map(({ area }) => area.length))
  const indent = ' '.repeat(6 + width + 1)
  const room = output.isTerminal ? Math.max(20, output.columns() - indent.length) : Infinity
  const lines = findings.flatMap(({ area, level, text, remedy }) => {
    const label = `${output.style(levelStyles[level], level.padEnd(5))} ${area.padEnd(width)} `
    const advice = remedy === null ? [] : wrapWords(`→ ${remedy}`, room)
    return [
      ...wrapWords(text, room).map((line, index) => `${index === 0 ? label : indent}${line}`),
      ...advice.map((line) => `${indent}${output.style('cyan', line)}`),
    ]
  })
  const verdict =
    counts.fail > 0
      ? output.style('red', counted(counts.fail, 'failure'))
      : output.style('green', 'no failures')
  return `${lines.join('\n')}\n${counted(findings.length, 'finding')}: ${verdict}, ${counted(counts.warn, 'warning')}.\n`
}
