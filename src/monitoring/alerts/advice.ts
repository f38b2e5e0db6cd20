/**
 * Shared sentences of the advice in alerts and `rdb doctor`. A command follows a colon, has real
 * names, and ends its sentence. One that must run at a certain node follows "On NAME:" and ends
 * with `--node NAME`, because its host may have several. Steps that lose nothing come first.
 */

/** Maximum number of names that one sentence lists. */
const namesMax = 5

export const AGREEMENT_FIRST = 'First follow the advice for "The nodes cannot agree".'

export function listOfNames(names: readonly string[]): string {
  const shown = names.slice(0, namesMax)
  const more = names.length - shown.length
  if (more > 0) return `${shown.join(', ')} and ${more} more`
  return new Intl.ListFormat('en', { type: 'conjunction' }).format(shown)
}

export function startAdvice(nodes: readonly string[]): string {
  const commands = nodes.slice(0, namesMax).map((node) => `On ${node}: rdb restart --node ${node}.`)
  return `Start ${listOfNames(nodes)} again. ${commands.join(' ')}`
}

export function startOrRemoveAdvice(nodes: readonly string[]): string {
  const removals = nodes
    .slice(0, namesMax)
    .map((node) => `If ${node} is gone for good: rdb members:force-leave ${node}.`)
  return `${startAdvice(nodes)} ${removals.join(' ')}`
}
