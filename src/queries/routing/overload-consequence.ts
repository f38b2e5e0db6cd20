/** Says what happens to the queries of an overloaded node: for log, health and `rdb doctor`. */
import type { MemberView } from '../../mesh/membership/views.ts'

/**
 * `members` includes the local node. With `database` only that database is overloaded. Returns null
 * if the node serves none, because all queries leave it anyway.
 */
export function overloadConsequence(
  members: readonly MemberView[],
  database: string | null = null,
): string | null {
  const served = new Set(
    members
      .filter(({ local }) => local)
      .flatMap(({ record }) => record.databases.map(({ name }) => name))
      .filter((name) => database === null || name === database),
  )
  if (served.size === 0) return null
  // Reads only move to a healthy copy: any other would be no improvement.
  const isRelieved = members.some(
    ({ local, denied, state, status, record }) =>
      !local &&
      !denied &&
      state === 'alive' &&
      status === 'healthy' &&
      record.databases.some(({ name }) => served.has(name)),
  )
  return isRelieved
    ? 'a share of its reads goes to peers'
    : 'its queries stay, since no peer can take them'
}
