/**
 * Shared sentences of the advice in alerts and `rdb doctor`. A command follows a colon, has real
 * names, and ends its sentence. One that must run at a certain node follows "On NAME:" and ends
 * with `--node NAME`, because its host may have several. Steps that lose nothing come first.
 */
import type { MemberView } from '../../mesh/membership/views.ts'

type Members = ReadonlyArray<Pick<MemberView, 'name' | 'mayHang'>>

/** Maximum number of names that one sentence lists. */
const namesMax = 5

export const AGREEMENT_FIRST = 'First follow the advice for "The nodes cannot agree".'

export function listOfNames(names: readonly string[]): string {
  const shown = names.slice(0, namesMax)
  const more = names.length - shown.length
  if (more > 0) return `${shown.join(', ')} and ${more} more`
  return new Intl.ListFormat('en', { type: 'conjunction' }).format(shown)
}

/** `rdb restart` refuses a process that hangs, so such members get a step before it. */
export function startAdvice(nodes: readonly string[], members: Members): string {
  const commands = nodes.slice(0, namesMax).map((node) => `On ${node}: rdb restart --node ${node}.`)
  const start = `${listOfNames(nodes)} again. ${commands.join(' ')}`
  const hung = nodes.filter((node) => members.some(({ name, mayHang }) => name === node && mayHang))
  if (hung.length === 0) return `Start ${start}`
  const checks = hung.slice(0, namesMax).map((node) => `On ${node}: rdb doctor --node ${node}.`)
  return `${listOfNames(hung)} may be frozen, so find the PID. ${checks.join(' ')} Resume a stopped process with kill -CONT PID. If that does not help, end it with kill -KILL PID. Once the process has ended, start ${start}`
}

export function startOrRemoveAdvice(nodes: readonly string[], members: Members): string {
  const removals = nodes
    .slice(0, namesMax)
    .map((node) => `If ${node} is gone for good: rdb members:force-leave ${node}.`)
  return `${startAdvice(nodes, members)} ${removals.join(' ')}`
}
