/** Formats the settings of the whole mesh as text. */
import type {
  MeshSettingsView,
  MeshSettingView,
  SettingChangeView,
} from '../../../node/mesh-settings/views.ts'
import type { TextOutput } from '../../context.ts'
import { formatMoment, listed } from '../../output/format.ts'
import { drawTable } from '../../output/table.ts'

const listedMax = 8

export function settingsText(view: MeshSettingsView, output: TextOutput): string {
  const { settings } = view
  if (settings.length === 0)
    return 'The mesh has no settings. Each node uses its own configuration and the defaults.\n'
  const table = drawTable(
    [
      { title: 'Setting' },
      { title: 'Value' },
      { title: 'Version', align: 'right', priority: 1 },
      { title: 'Changed', priority: 2 },
      { title: 'By', priority: 3 },
    ],
    settings.map(({ key, value, version, changedWallMs, changedBy, changedAt }) => [
      key,
      value,
      String(version),
      formatMoment(changedWallMs),
      authorText({ changedBy, changedAt }),
    ]),
    output,
  )
  return `${table}${exceptionsText(settings, output)}${unconfirmedText(view, output)}${membersText(view, output)}`
}

function unconfirmedText({ isConfirmed, node }: MeshSettingsView, { style }: TextOutput): string {
  return isConfirmed
    ? ''
    : `${style('yellow', 'note:')} ${node} has these settings from its last run, and no leader has confirmed them. If it has moved to another mesh: rdb settings:forget\n`
}

/** Formats the result of a change or a removal. */
export function changedSettingText(view: MeshSettingsView, output: TextOutput): string {
  const [setting] = view.settings
  const { nodes, applied } = reachOf(view)
  const where =
    applied === nodes
      ? nodes === 1
        ? `on ${view.node}`
        : `on ${nodes} nodes`
      : `on ${applied} of ${nodes} nodes`
  const done =
    setting === undefined
      ? `Removed from the whole mesh.\n`
      : `${setting.key} is ${setting.value} for the whole mesh (version ${setting.version}), applied ${where}.\n`
  const undoHint =
    setting !== undefined && changedSettingExitCode(view) !== 0
      ? `The setting stays. To remove it: rdb settings:unset ${setting.key} --everywhere\n`
      : ''
  return `${done}${exceptionsText(view.settings, output)}${membersText(view, output)}${undoHint}`
}

/** Returns 3 if no node can apply the setting. Nodes may have a value of their own. */
export function changedSettingExitCode(view: MeshSettingsView): number {
  const failures = view.settings[0]?.exceptions.filter(({ kind }) => kind === 'failed') ?? []
  return failures.length === reachOf(view).nodes ? 3 : 0
}

/** Counts the nodes that have answered, and those where the changed setting applies. */
function reachOf({ settings, members }: MeshSettingsView): { nodes: number; applied: number } {
  const nodes = 1 + members.filter(({ version }) => version !== null).length
  return { nodes, applied: nodes - (settings[0]?.exceptions.length ?? 0) }
}

function exceptionsText(settings: readonly MeshSettingView[], { style }: TextOutput): string {
  const lines = settings.flatMap(({ key, exceptions }) => {
    const byText = Map.groupBy(exceptions, ({ reason, nextStep }) =>
      nextStep === null ? reason : `${reason}. ${nextStep}`,
    )
    return Array.from(byText, ([text, alike]) => {
      const isFailed = alike.some(({ kind }) => kind === 'failed')
      const nodes = listed(
        alike.map(({ node }) => node),
        listedMax,
      )
      return `${style(isFailed ? 'red' : 'yellow', `${nodes}:`)} ${key}: ${text}\n`
    })
  })
  return lines.join('')
}

function membersText({ members }: MeshSettingsView, { style }: TextOutput): string {
  const down = members.filter(({ isUp }) => !isUp).map(({ name }) => name)
  const silent = members.filter(({ isUp, version }) => isUp && version === null)
  return [
    ...(down.length === 0
      ? []
      : [
          `${style('yellow', 'note:')} ${listed(down, listedMax)}: down, ${down.length === 1 ? 'catches up when it returns' : 'catch up when they return'}\n`,
        ]),
    ...silent.map(
      ({ name, problem }) => `${style('yellow', 'note:')} ${name}: ${problem ?? 'no answer'}\n`,
    ),
  ].join('')
}

export function historyText(changes: readonly SettingChangeView[], output: TextOutput): string {
  if (changes.length === 0) return 'No setting of the mesh was ever changed.\n'
  return drawTable(
    [
      { title: 'Changed' },
      { title: 'Setting' },
      { title: 'Value' },
      { title: 'Version', align: 'right', priority: 1 },
      { title: 'By', priority: 2 },
    ],
    changes.map(({ key, value, version, changedWallMs, changedBy, changedAt }) => [
      formatMoment(changedWallMs),
      key,
      value ?? output.style('dim', 'removed'),
      String(version),
      authorText({ changedBy, changedAt }),
    ]),
    output,
  )
}

function authorText({
  changedBy,
  changedAt,
}: Pick<SettingChangeView, 'changedBy' | 'changedAt'>): string {
  return changedBy === '' ? changedAt : `${changedBy} at ${changedAt}`
}
