/** `rdb db:measure:status` and `rdb db:measure:restart`: a node in the background. */
import type { Command } from 'commander'
import { lastStart } from '../../node-process/last-start.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import type { MeasurementView } from '../../../node/databases/views.ts'
import { jsonText, nodeCommand, viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { DetachedStart } from '../../node-process/daemon.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted, formatAge } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { drawFields } from '../../output/table.ts'
import { addTimeoutOption, type LeaveFlags, stopNode } from './leave.ts'

const notRunningExitCode = 3
/** Maximum time until a started node answers. */
export const startMsMax = 30_000

export function configureMeasureStatus(command: Command, context: CliContext): void {
  command.argument('[database]', 'name of a database, to show its own thresholds and checks')
  viewCommand(command, context, {
    canWatch: true,
    notes: 'Exits with code 3 if no node is running. With --watch it keeps waiting for one.',
    examples: [
      'rdb db:measure:status',
      'rdb db:measure:status users_prod --watch',
      'rdb db:measure:status --json | jq .pid',
    ],
    look: (node, _flags: ViewFlags, database: string | undefined) =>
      node.onlineOrOffline<
        { running: false; dataDir: string } | ({ running: true } & MeasurementView)
      >(
        async () => ({ running: true, ...(await measurementOf(node, database)) }),
        () => Promise.resolve({ running: false, dataDir: node.dataDir }),
      ),
    text: (view) =>
      view.running ? measurementText(view, context) : `No node is running on ${view.dataDir}.\n`,
    exitCode: ({ running }) => (running ? 0 : notRunningExitCode),
  })
}

export function configureMeasureRestart(command: Command, context: CliContext): void {
  command.argument('[database]', 'name of a database, to show its own thresholds')
  nodeCommand(addTimeoutOption(command).option('--json', 'print JSON'), context, {
    notes: `Stops the node like rdb stop and starts it in the background, in the same folder and with the flags and REEDBASE_… variables of its last start. A stopped node is only started. Addresses of webhooks and trace collectors are not saved, because they may hold secrets: set their variables again or put them into the configuration file. Other variables, such as PGPASSWORD, are taken from this command.`,
    examples: ['rdb db:measure:restart', 'rdb db:measure:restart users_prod --timeout 1m'],
    run: async (node, flags: LeaveFlags & ViewFlags, database: string | undefined) => {
      const last = await lastStart(node.dataDir, context.env)
      // Unlike rdb restart, this command passes on the caller's variables, such as PGHOST.
      const own = Object.entries(context.env).filter(([name]) => !name.startsWith('REEDBASE_'))
      const start = { ...last, env: { ...last.env, ...Object.fromEntries(own) } }
      const isJson = flags.json === true
      const stdout = isJson ? { ...context.stdout, write: () => Promise.resolve() } : context.stdout
      await node.onlineOrOffline<unknown>(
        () => stopNode(node, flags, { ...context, stdout }),
        () => Promise.resolve(),
      )
      await startInBackground(node, start, context)
      await reportStart(node, { database, isJson, did: 'restarted' }, context)
    },
  })
}

/** Starts a node in the background and waits until it answers. */
export async function startInBackground(
  { dataDir, signal }: LocalNode,
  { args, env, cwd }: Pick<DetachedStart, 'args' | 'env' | 'cwd'>,
  { modules, stderr }: CliContext,
): Promise<void> {
  const { startDetached } = await modules.daemon()
  await startDetached({
    args: [...args, `--data-dir=${dataDir}`],
    env,
    cwd,
    dataDir,
    waitMsMax: startMsMax,
    signal,
    onWaiting: async (waitedMs) => {
      if (stderr.isTerminal)
        await stderr.write(
          `Starting the node, ${formatDuration(Math.round(waitedMs / 1000) * 1000)} so far…\n`,
        )
    },
  })
}

export async function reportStart(
  node: LocalNode,
  {
    database,
    isJson,
    did,
  }: {
    readonly database: string | undefined
    readonly isJson: boolean
    readonly did: 'started' | 'restarted' | 'running'
  },
  context: CliContext,
): Promise<void> {
  const view = await measurementOf(node, database)
  const first = did === 'running' ? 'A node is already running.' : `The node was ${did}.`
  await context.stdout.write(
    isJson
      ? jsonText({ running: true, did, ...view })
      : `${first}\n${measurementText(view, context)}`,
  )
}

async function measurementOf(node: LocalNode, database = ''): Promise<MeasurementView> {
  return await node.ask('measurement', { database: database === '' ? null : database })
}

/** The interval and thresholds of the node, its databases and its log file. */
function measurementText(view: MeasurementView, { stdout, wallMs }: CliContext): string {
  const { database, databases, thresholds } = view
  const { cpuPercent, memoryPercent, latencyMs } = thresholds
  return drawFields(
    [
      ['Node', `${view.node}, up ${formatDuration(view.uptimeMs)}`],
      ['PID', String(view.pid)],
      database === null
        ? ['Databases', databases.length === 0 ? 'none' : databases.join(', ')]
        : ['Database', databases.includes(database) ? database : `${database}, not served here`],
      ['Interval', `${writeDuration(view.pingIntervalMs)}, ${counted(view.peers, 'peer')}`],
      [
        'Thresholds',
        `CPU ${cpuPercent}%, memory ${memoryPercent}%, latency ${formatDuration(latencyMs)}`,
      ],
      ['Last check', formatAge(view.lastCheckWallMs, wallMs())],
      ['Log file', view.log ?? 'none in the data folder'],
    ],
    stdout,
  )
}
