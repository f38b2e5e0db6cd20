/** `rdb settings:…`: changes the settings that all nodes of the mesh share. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import {
  changedSettingExitCode,
  changedSettingText,
  settingsText,
  historyText,
} from './settings-text.ts'
import { accountOf } from './everywhere.ts'

interface ChangeFlags extends ViewFlags {
  readonly everywhere?: true
  readonly ifVersion?: string
}

const precedence =
  "A node's own flags, variables and configuration file win where they name the option. Settings of the mesh win over defaults."

export function configureSettingsList(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    notes: `Shows each setting with its version and the nodes where it does not apply. ${precedence}`,
    examples: ['rdb settings:list', 'rdb settings:list --json | jq .settings'],
    look: (node) => node.ask('settings-list', { mesh: true }),
    text: (view) => settingsText(view, context.stdout),
  })
}

export function configureSettingsSet(command: Command, context: CliContext): void {
  command
    .argument('<setting>', 'an option, alerts.rules.RULE or databases.NAME')
    .argument('<value>', 'the value as the option takes it')
  addChangeOptions(command)
  viewCommand(command, context, {
    notes: `Running nodes apply the setting at once, and nodes that are away when they return. ${precedence} If no node can apply the setting, the command exits with 3. If somebody else changes the setting at the same time, the second command fails and shows their value.`,
    examples: [
      'rdb settings:set cpuThreshold 85 --everywhere',
      'rdb settings:set alerts.rules.cpu 95,for=2m --everywhere',
      'rdb settings:set peers.writes 12D3KooW…,12D3KooW… --everywhere',
    ],
    look: async (node, flags: ChangeFlags, key: string, value: string) =>
      await node.ask('settings-change', {
        key,
        value,
        ...conditions(flags, context),
      }),
    text: (view) => changedSettingText(view, context.stdout),
    exitCode: changedSettingExitCode,
  })
}

export function configureSettingsUnset(command: Command, context: CliContext): void {
  command.argument('<setting>', 'the setting, as rdb settings:list shows it')
  addChangeOptions(command)
  viewCommand(command, context, {
    notes: 'Each node returns to its own value, or to the default.',
    examples: ['rdb settings:unset cpuThreshold --everywhere'],
    look: async (node, flags: ChangeFlags, key: string) =>
      await node.ask('settings-change', {
        key,
        value: null,
        ...conditions(flags, context),
      }),
    text: (view) => changedSettingText(view, context.stdout),
    exitCode: changedSettingExitCode,
  })
}

export function configureSettingsHistory(command: Command, context: CliContext): void {
  command.argument('[setting]', 'one setting; all by default')
  viewCommand(command, context, {
    notes: 'Shows the last ten changes of each setting, latest first.',
    examples: ['rdb settings:history', 'rdb settings:history cpuThreshold'],
    look: (node, _flags: ViewFlags, key?: string) =>
      node.ask('settings-history', { key: key ?? null }),
    text: (changes) => historyText(changes, context.stdout),
  })
}

export function configureSettingsForget(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    notes:
      'A node keeps its settings while no leader answers. Use this command when it has moved to a mesh without a coordination group, or when etcd was restored from an older backup. Settings that the mesh has agreed on stay.',
    examples: ['rdb settings:forget'],
    look: (node) => node.ask('settings-forget'),
    text: (view) => settingsText(view, context.stdout),
  })
}

function addChangeOptions(command: Command): void {
  command
    .option('--everywhere', 'change all nodes of the mesh; required')
    .option('--if-version <n>', 'fail unless the setting has this version; 0: unless it is not set')
}

/** @throws MeshError ERR_OPTION_INVALID */
function conditions({ everywhere, ifVersion }: ChangeFlags, context: CliContext) {
  if (everywhere !== true)
    throw new MeshError('ERR_OPTION_INVALID', 'this command changes every node of the mesh', {
      nextStep:
        'Add --everywhere if you want that. To change one node, edit its configuration file and run rdb reload on its host.',
    })
  if (ifVersion !== undefined && !/^\d{1,15}$/.test(ifVersion))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `--if-version is ${JSON.stringify(ifVersion)}; it takes a version, as rdb settings:list shows it`,
    )
  return {
    ifVersion: ifVersion === undefined ? null : Number(ifVersion),
    by: accountOf(context),
  }
}
