/** The options of `rdb start` that `rdb restart` takes, to change them on the local node. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { didYouMean } from '../../../base/options/suggestion.ts'
import { type FlagChange, withAbsolutePaths } from '../../../node/config/start-flags.ts'
import { OPTION_TABLE } from '../../../node/config/table.ts'
import { repeated } from '../../flag-values.ts'
import { flagValues, startOptions } from './start.ts'

export function addChangeOptions(command: Command): void {
  command.option(
    '--unset <flag>',
    'restart without this option of rdb start, such as cpu-threshold; repeatable',
    repeated,
  )
  // --data-dir chooses the node here.
  for (const option of startOptions())
    if (option.long !== '--data-dir') command.addOption(option.hideHelp())
}

/** Returns null if the command changes no option. @throws MeshError ERR_OPTION_UNKNOWN */
export function flagChangeOf(command: Command, cwd: string): FlagChange | null {
  const given = Object.entries(flagValues(command)).filter(
    ([key, value]) => key !== 'dataDir' && value !== undefined,
  )
  const unset = command.opts<{ unset?: readonly string[] }>().unset ?? []
  if (given.length === 0 && unset.length === 0) return null
  return { flags: withAbsolutePaths(Object.fromEntries(given), cwd), unset: unset.map(keyOf) }
}

function keyOf(name: string): string {
  const flag = `--${name.replace(/^--/, '')}`
  if (flag === '--config') return 'config'
  const option = OPTION_TABLE.find((candidate) => candidate.flag === flag)
  if (option !== undefined) return option.key
  const flags = OPTION_TABLE.map((candidate) => candidate.flag)
  throw new MeshError(
    'ERR_OPTION_UNKNOWN',
    `${flag} is not an option of rdb start${didYouMean(flag, flags)}`,
    { nextStep: 'See the options with rdb start --help-all.' },
  )
}
