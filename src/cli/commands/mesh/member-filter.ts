/** Filters of `rdb members`: `--state`, `--zone`, `--label` and `--database`. */
import { Option, type Command } from 'commander'
import { hasLabels, readWantedLabel } from '../../../base/core/labels.ts'
import type { MemberState } from '../../../mesh/membership/core/types.ts'
import { MeshError } from '../../../base/errors.ts'
import { didYouMean } from '../../../base/options/suggestion.ts'
import { type EventView, isMemberEvent } from '../../../monitoring/events/views.ts'
import type { MemberEventView, MemberRecordView } from '../../../mesh/membership/views.ts'

const states: readonly MemberState[] = ['joining', 'alive', 'suspect', 'failed', 'left']

export interface FilterFlags {
  readonly state?: readonly string[]
  readonly zone?: readonly string[]
  readonly label?: readonly string[]
  readonly database?: readonly string[]
}

export function addFilterOptions(command: Command): Command {
  return command
    .addOption(
      listOption('--state <states>', `only these states: ${states.join(', ')}`, (item) =>
        states.some((state) => state === item)
          ? null
          : `one of ${states.join(', ')}${didYouMean(item, states)}`,
      ),
    )
    .addOption(
      listOption('--zone <zones>', 'only these zones: a datacenter, or datacenter/rack', (item) =>
        /^[^/]+(?:\/[^/]+)?$/.test(item) ? null : 'a datacenter or datacenter/rack',
      ),
    )
    .addOption(
      listOption(
        '--label <labels>',
        'only members with all of these labels: key, or key=value',
        (item) => (readWantedLabel(item) === null ? 'key or key=value' : null),
      ),
    )
    .addOption(
      listOption('--database <names>', 'only members that serve one of these databases', (item) =>
        item === '' ? 'a name' : null,
      ),
    )
}

/** An option that takes several values, separated by commas or repeated. */
function listOption(
  flags: string,
  meaning: string,
  /** Says what the item should be, or returns null if it is valid. */
  expected: (item: string) => string | null,
): Option {
  const option = new Option(flags, meaning)
  return option.argParser((text, previous: readonly string[] = []) => {
    const items = text.split(',').map((item) => item.trim())
    for (const item of items) {
      const problem = expected(item)
      if (problem !== null)
        throw new MeshError(
          'ERR_OPTION_INVALID',
          `${option.long ?? ''} ${JSON.stringify(item)} is not ${problem}`,
          { nextStep: 'Correct the value, and separate several ones with commas.' },
        )
    }
    return [...previous, ...items]
  })
}

export function matchesMember(
  { state: wanted, zone, label = [], database }: FilterFlags,
  { state, record }: { readonly state: MemberState | null; readonly record: MemberRecordView },
): boolean {
  const { datacenter, rack, labels, databases } = record
  const wantedLabels = label.map(readWantedLabel).filter((one) => one !== null)
  return (
    (wanted === undefined || (state !== null && wanted.includes(state))) &&
    (zone === undefined || zone.includes(datacenter) || zone.includes(`${datacenter}/${rack}`)) &&
    hasLabels(wantedLabels, labels) &&
    (database === undefined || databases.some(({ name }) => database.includes(name)))
  )
}

/** An event about no single member matches only if no filter is set. */
export function matchesEvent(flags: FilterFlags, event: EventView): boolean {
  if (isMemberEvent(event))
    return matchesMember(flags, { state: stateAfter(event), record: event.record })
  const { state, zone, label, database } = flags
  return [state, zone, label, database].every((wanted) => wanted === undefined)
}

/** Returns the member's state after the event, or null if the event does not change it. */
function stateAfter({ type }: MemberEventView): MemberState | null {
  switch (type) {
    case 'member-returning':
    case 'member-failed':
      return 'failed'
    case 'member-left':
      return 'left'
    case 'member-suspected':
      return 'suspect'
    case 'member-joined':
    case 'member-updated':
    case 'member-refuted':
      return 'alive'
    case 'member-flapping':
    case 'member-settled':
    case 'path-degraded':
    case 'path-restored':
      return null
  }
}
