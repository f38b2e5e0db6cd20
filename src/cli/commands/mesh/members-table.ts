import { versionText } from '../../../base/core/version-text.ts'
import { labelTexts } from '../../../base/core/labels.ts'
import type { PathFinding } from '../../../mesh/membership/core/types.ts'
import type { MemberView } from '../../../mesh/membership/views.ts'
import type { CliContext } from '../../context.ts'
import {
  counted,
  formatAddress,
  formatAge,
  formatClock,
  formatLatency,
  formatPercent,
} from '../../output/format.ts'
import { databaseTexts, drillMark, isUp, memberStateText } from '../../output/state-text.ts'
import { drawTable, type TableColumn } from '../../output/table.ts'

interface MemberColumn extends TableColumn {
  /** Hides the column unless it returns true for a member. */
  readonly isShownFor?: (member: MemberView) => boolean
  readonly text: (member: MemberView) => string
}

interface TableOptions {
  readonly isWide: boolean
  /** The members before any filter, which show whether a primary has a successor. */
  readonly all?: readonly MemberView[]
}

export function membersTable(
  members: readonly MemberView[],
  { isWide, all = members }: TableOptions,
  { stdout: output, wallMs }: Pick<CliContext, 'stdout' | 'wallMs'>,
): string {
  const versions = new Set(members.filter(isUp).map(versionOf))
  const columns: readonly MemberColumn[] = [
    { title: 'Name', text: ({ name, local }) => `${name}${local ? ' (this node)' : ''}` },
    { title: 'PeerId', priority: 9, isShownFor: () => isWide, text: ({ record }) => record.peerId },
    {
      title: 'State',
      text: (member) =>
        `${memberStateText(member, output)}${drillMark(member.load?.drill ?? false)}`,
    },
    {
      title: 'Since',
      priority: 2,
      text: ({ stateSinceWallMs }) => formatAge(stateSinceWallMs, wallMs()),
    },
    {
      title: 'Zone',
      priority: 3,
      isShownFor: ({ record }) => isWide || zoneOf(record) !== 'default/default',
      text: ({ record }) => zoneOf(record),
    },
    {
      title: 'Role',
      priority: 4,
      isShownFor: ({ record }) => record.role !== undefined,
      text: ({ record }) => record.role ?? 'auto',
    },
    {
      title: 'Labels',
      priority: 4,
      isShownFor: ({ record }) => labelTexts(record.labels).length > 0,
      text: ({ record }) => labelTexts(record.labels).join(', ') || '–',
    },
    {
      title: 'Version',
      priority: 4,
      isShownFor: () => isWide || versions.size > 1,
      text: versionOf,
    },
    {
      title: 'Address',
      priority: 1,
      text: ({ record: { tcpMultiaddrs } }) => formatAddress(tcpMultiaddrs[0] ?? '–'),
    },
    {
      title: 'RTT',
      align: 'right',
      priority: 6,
      text: ({ local, latency }) => (local ? '–' : formatLatency(latency?.distanceMs ?? null)),
    },
    {
      title: 'Databases',
      priority: 5,
      text: (member) => databaseTexts(member, all).join(', ') || '–',
    },
    ...(['cpuPercent', 'memoryPercent'] as const).map((figure): MemberColumn => ({
      title: figure === 'cpuPercent' ? 'CPU' : 'Mem',
      align: 'right',
      priority: 4,
      text: ({ load }) => formatPercent(load?.[figure] ?? null),
    })),
    {
      title: 'Notes',
      isShownFor: (member) => notesOf(member) !== '',
      text: (member) => output.style('yellow', notesOf(member)),
    },
  ]
  const shown = columns.filter(
    ({ isShownFor }) => isShownFor === undefined || members.some(isShownFor),
  )
  const rows = members.map((member) => shown.map(({ text }) => text(member)))
  return `${drawTable(shown, rows, output)}${counted(members.length, 'member')}\n`
}

function versionOf({ record }: MemberView): string {
  return versionText(record.softwareVersion, record.softwareBuild)
}

function zoneOf({ datacenter, rack }: MemberView['record']): string {
  return `${datacenter}/${rack}`
}

const pathNotes: Readonly<Record<PathFinding, string | null>> = {
  unknown: null,
  direct: null,
  'inbound-only': 'does not hear this node',
  'indirect-only': 'reached by others only',
  'stream-only': 'no UDP',
  none: 'no path',
}

function notesOf(member: MemberView): string {
  const { probationUntilWallMs, removedBy, path } = member
  return [
    member.nameConflict ? 'name taken twice' : null,
    member.denied ? 'denied here' : null,
    member.flapping ? 'flapping' : null,
    probationUntilWallMs === null
      ? null
      : `on probation until ${formatClock(probationUntilWallMs)}${member.probationReason === undefined ? '' : `: ${member.probationReason}`}`,
    member.sharedBy === undefined ? null : `identity shared by ${member.sharedBy.join(' and ')}`,
    removedBy === null ? null : `removed at ${removedBy}`,
    isUp(member) && path !== null ? pathNotes[path] : null,
  ]
    .filter((note) => note !== null)
    .join('; ')
}
