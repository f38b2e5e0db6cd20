/** Limits the tables `clients` and `pools` to what a reader may see, by the rule for statements. */
import { audienceOf, seesStatement } from '../../queries/log/recorded-statement.ts'
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import type { ClientView, DatabasePoolView, MemberPoolingView } from './views.ts'

type AtNode<Row> = Row & { readonly node: string }

export function seenClients(
  members: readonly MemberPoolingView[],
  reader: ClientRights | null,
): Array<AtNode<ClientView>> {
  const sees = ({ role, isProved }: ClientView, isLocal: boolean): boolean => {
    if (audienceOf(reader) === null) return true
    if (role === null || isProved === null) return false
    // Only their host vouches for clients without a password.
    return isProved ? seesRole(reader, role) : isLocal && seesStatement(reader, {})
  }
  return members.flatMap(({ node, isLocal, clients }) =>
    clients.filter((client) => sees(client, isLocal)).map((client) => ({ ...client, node })),
  )
}

export function seenPools(
  members: readonly MemberPoolingView[],
  reader: ClientRights | null,
): Array<AtNode<Omit<DatabasePoolView, 'role'> & { readonly role: string | null }>> {
  return members.flatMap(({ node, pools }) =>
    pools.map((pool) => ({ ...pool, node, role: seesRole(reader, pool.role) ? pool.role : null })),
  )
}

function seesRole(reader: ClientRights | null, role: string): boolean {
  return seesStatement(reader, { client: role, credential: 'user' })
}
