/** Formats where the reads of the local node's clients ran, and why some stayed. */
import type { ReadsView, StatementCostView } from '../../databases/views.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import { cutStartToWidth, displayWidth, cutToWidth, visible } from './display-width.ts'
import { counted, formatCount, formatPercent, listed } from './format.ts'

const shapeWidth = 96
const staysShown = 4
const replicasShown = 5

export const LONG_READS_REMEDY =
  'Set hot_standby_feedback = on there to let them move, and vacuum_truncate = off for their tables, so that VACUUM cancels none. The primary then keeps dead rows while such a read runs.'

export function longReadsText(replicas: readonly string[]): string {
  return `${listed(replicas, replicasShown)} may cancel reads, so that long or large reads run at the primary`
}

export function readsText(reads: ReadsView | undefined): string {
  if (reads === undefined) return ''
  const { windowMs, total, servers, stays, questionMs } = reads
  const lines = [
    `Reads of this node's clients in the last ${Math.round(windowMs / 60_000)} min: ${formatCount(total)}`,
    ...servers.map(({ name, ratio }) => `${shareText(ratio)} at ${name}`),
    ...(questionMs === undefined ? [] : questionLines(questionMs)),
    ...(stays.length === 0 ? [] : ['Why reads stayed at the primary or the local copy:']),
    ...stays
      .slice(0, staysShown)
      .map(({ ratio, reason, nextStep }) => `${shareText(ratio)} ${reason}\n       ${nextStep}`),
  ]
  return `${lines.join('\n')}\n`
}

export function costliestText(statements: readonly StatementCostView[] = []): string {
  if (statements.length === 0) return ''
  const lines = statements.flatMap(({ shape, primaryMs, calls, replicaRatio, stay }) => [
    `  ${bothEnds(visible(shape))}`,
    `       ${formatDuration(primaryMs)} at the primary; ${counted(calls, 'call')}, ${formatPercent(100 * replicaRatio)} at replicas${stay === null ? '' : `; ${stay.reason}`}`,
  ])
  return `Statements that cost the primary most, since this node's start:\n${lines.join('\n')}\n`
}

/** The end of a long statement has its tables and conditions. */
function bothEnds(text: string): string {
  if (displayWidth(text) <= shapeWidth) return text
  return `${cutToWidth(text, shapeWidth / 3).slice(0, -1)}${cutStartToWidth(text, (2 * shapeWidth) / 3)}`
}

function questionLines(questionMs: number): string[] {
  return [
    `To see every commit, reads at other copies first wait ${Math.round(questionMs)} ms for the primary.`,
    '       consistency=node saves that, and after BEGIN also transactionReads=session.',
    '       Reads may then miss recent writes through other nodes.',
  ]
}

function shareText(ratio: number): string {
  return (ratio < 0.01 ? '<1%' : formatPercent(100 * ratio)).padStart(6)
}
