/** `rdb db:routing:config`: the thresholds, strategy and ping interval of a database. */
import type { Command } from 'commander'
import { STRATEGY_NAMES } from '../../../query-protocol/core/strategy-names.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import { MeshError } from '../../../base/errors.ts'
import type { DatabaseFields } from '../../../node/mesh-settings/database-settings.ts'
import type { MeshSettingsView } from '../../../node/mesh-settings/views.ts'
import type { RoutingChange, RoutingConfigView } from '../../../node/databases/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import {
  accountOf,
  changeDatabaseEverywhere,
  refuseWithEverywhere,
} from '../settings/everywhere.ts'
import { intervalFlag, thresholdFlag } from '../../flag-values.ts'
import type { LocalNode } from '../../local-node.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { changedSettingExitCode, changedSettingText } from '../settings/settings-text.ts'
import { drawFields } from '../../output/table.ts'
import { addThresholdOptions, savedText } from './registry.ts'

interface Flags extends ViewFlags {
  readonly cpuThreshold?: string
  readonly memoryThreshold?: string
  readonly interval?: string
  readonly strategy?: string
  readonly save: boolean
  readonly everywhere?: true
}

export function configureRouting(command: Command, context: CliContext): void {
  command.argument('[database]', 'name of the database; not needed if there is only one')
  addThresholdOptions(command)
  command
    .option(
      '--interval <seconds>',
      'time between two pings of each member, for all databases of the node: 60, 500ms or 2m',
    )
    .option(
      '--strategy <name>',
      `how a peer is chosen: ${STRATEGY_NAMES.join(', ')} (default: the node's)`,
    )
    .option('--no-save', 'change the running node, but not its configuration file')
    .option('--everywhere', 'change it at every node that serves the database')
  viewCommand(command, context, {
    notes: `Without options, it shows the current settings. A change is checked, saved in the configuration file and applied to the running node, or refused as a whole. The value default removes a setting of the database. With --everywhere, all nodes agree on the change; what a node's own file says about the database wins there.`,
    examples: [
      'rdb db:routing:config users_prod',
      'rdb db:routing:config users_prod --cpu-threshold 85 --memory-threshold 95',
      'rdb db:routing:config users_prod --interval 60 --strategy adaptive',
      'rdb db:routing:config users_prod --cpu-threshold default',
      'rdb db:routing:config users_prod --strategy adaptive --everywhere',
    ],
    look: async (node, flags: Flags, named?: string) => {
      const { save } = flags
      const change = changeOf(flags)
      if (flags.everywhere === true)
        return await changeEverywhere(node, await node.databaseOf(named), flags, context)
      return await node.onlineOrOffline(
        async () => {
          const database = await node.databaseOf(named)
          return await node.ask('routing-config', {
            database,
            change,
            save,
          })
        },
        async () => {
          const { configureRoutingOffline } = await import('./offline-configuration.ts')
          const { dataDir } = node
          return await configureRoutingOffline(named, change, { dataDir, save }, context)
        },
      )
    },
    text: (view, flags) => {
      if ('settings' in view) return changedSettingText(view, context.stdout)
      const changed =
        changeOf(flags) === null || view.node === '' ? '' : `Changed on ${view.node}.\n`
      return `${changed}${routingText(view, context.stdout)}`
    },
    exitCode: (view) => ('settings' in view ? changedSettingExitCode(view) : 0),
  })
}

async function changeEverywhere(
  node: LocalNode,
  database: string,
  flags: Flags,
  context: CliContext,
): Promise<MeshSettingsView> {
  refuseWithEverywhere({ '--no-save': !flags.save })
  const { cpuThresholdPercent, memoryThresholdPercent, strategy, pingIntervalMs } =
    changeOf(flags) ?? {}
  const given = Object.entries({
    cpuThreshold: cpuThresholdPercent,
    memoryThreshold: memoryThresholdPercent,
    strategy,
  }).filter(([, value]) => value !== undefined)
  if ((pingIntervalMs === undefined) === (given.length === 0))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      given.length === 0
        ? '--everywhere needs a setting to change'
        : 'with --everywhere, --interval applies to all databases, so it cannot be combined with settings of one',
      {
        nextStep:
          given.length === 0
            ? 'Add --cpu-threshold, --memory-threshold, --strategy or --interval.'
            : 'Change it in another command.',
      },
    )
  if (pingIntervalMs !== undefined) {
    // The interval applies to all databases. Still refuse the name of one that does not exist.
    await node.ask('routing-config', { database, change: null, save: false })
    return await node.ask('settings-change', {
      key: 'pingInterval',
      value: writeDuration(pingIntervalMs),
      ifVersion: null,
      by: accountOf(context),
    })
  }
  const edit = (fields: DatabaseFields): DatabaseFields =>
    Object.fromEntries(
      Object.entries({ ...fields, ...Object.fromEntries(given) }).filter(
        (field): field is [string, string | number] => field[1] !== null,
      ),
    )
  return await changeDatabaseEverywhere(node, database, edit, context)
}

/** Returns the change that the flags ask for, or null if they change nothing. */
function changeOf(flags: Flags): RoutingChange | null {
  const cpu = thresholdFlag('--cpu-threshold', flags.cpuThreshold)
  const memory = thresholdFlag('--memory-threshold', flags.memoryThreshold)
  const pingIntervalMs = intervalFlag(flags.interval)
  const { strategy } = flags
  const change: RoutingChange = {
    ...(cpu === undefined ? {} : { cpuThresholdPercent: cpu }),
    ...(memory === undefined ? {} : { memoryThresholdPercent: memory }),
    // The node checks the name, because a program may have registered its own strategies.
    ...(strategy === undefined ? {} : { strategy: strategy === 'default' ? null : strategy }),
    ...(pingIntervalMs === null ? {} : { pingIntervalMs }),
  }
  return Object.keys(change).length === 0 ? null : change
}

function routingText(view: RoutingConfigView, output: TextOutput): string {
  const { database, node, isServedHere, file } = view
  const source = (key: RoutingConfigView['own'][number]): string =>
    view.own.includes(key) ? 'its own' : view.shared.includes(key) ? "the mesh's" : "the node's"
  const others = view.servers.filter((name) => name !== node).join(', ')
  const served = others === '' ? '' : `; ${isServedHere ? 'also served' : 'served'} by ${others}`
  const fields = drawFields(
    [
      ['Database', database],
      [
        'Node',
        node === ''
          ? 'not running'
          : `${node}${isServedHere ? '' : ', which does not serve it'}${served}`,
      ],
      ['CPU threshold', `${view.cpuThresholdPercent}% (${source('cpuThreshold')})`],
      ['Memory threshold', `${view.memoryThresholdPercent}% (${source('memoryThreshold')})`],
      [
        'Overload ends',
        `${view.overloadLeaveMarginPercent} points lower, for ${formatDuration(view.overloadDwellMs)}`,
      ],
      ['Latency threshold', `${formatDuration(view.latencyThresholdMs)} (the node's)`],
      ['Strategy', `${view.strategy} (${source('strategy')})`],
      ['Interval', `${writeDuration(view.pingIntervalMs)} (the node's, for all its databases)`],
      ...(view.isSaved === true || file === null ? [] : [['File', file] as const]),
    ],
    output,
  )
  const elsewhere = isServedHere
    ? ''
    : `${node} uses these settings to choose where queries on ${database} go. Set the thresholds on the nodes that serve it: ${others}.\n`
  return `${fields}${elsewhere}${savedText(view, output)}`
}
