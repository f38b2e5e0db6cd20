/** Opens the parts of a PostgreSQL client's login and cancel request that need the whole mesh. */
import type { PlaneDeps } from '../../base/plane.ts'
import type { Databases } from '../../databases/databases.ts'
import type { PostgresEngine, ServerRole } from '../../engines/postgres/engine-options.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { CancelRequests } from './cancel-requests.ts'
import { checkServed, type DatabaseCheckDeps } from './login/database-check.ts'
import { RoleWarnings } from './login/role-warnings.ts'
import {
  type AskPeer,
  CLIENTS_PROTOCOL,
  decodeAnswer,
  decodeQuestion,
  encodeExchange,
  NO_ANSWER,
  QUESTION_BYTES_MAX,
} from './wire/peer-questions.ts'
import type { ReportFields } from './wire/server-messages.ts'

const REQUEST = { timeoutMs: 2_000, responseBytesMax: QUESTION_BYTES_MAX }
/** Copies that are asked about a role, one after the other. */
const COPIES_ASKED_MAX = 3

export interface ClientServicesDeps extends PlaneDeps {
  readonly options: { readonly seeds: readonly unknown[]; readonly join: unknown }
  readonly membership: MembershipPlane
  readonly databases: Databases
}

export interface ClientServices {
  readonly cancels: Pick<CancelRequests, 'keys' | 'deliver'>
  readonly roles: Pick<RoleWarnings, 'warningFor'>
  /** Returns why a login to the database is refused, or null. May wait for a node that restarts. */
  checkServed(database: string, signal: AbortSignal): Promise<ReportFields | null>
}

export async function openClientServices(deps: ClientServicesDeps): Promise<ClientServices> {
  const { options, membership, databases, clock, log } = deps
  const { mesh, members, permissions, self } = membership
  const peers = (): string[] =>
    members
      .members()
      .filter(isActive)
      .map(({ signed }) => signed.record.peerId)
  const ask: AskPeer = async (peerId, question) => {
    try {
      return decodeAnswer(
        await mesh.request(peerId, CLIENTS_PROTOCOL, encodeExchange(question), REQUEST),
      )
    } catch (error) {
      // Members of version 0.2 do not know the protocol.
      log.debug(
        { peerId, ask: question.ask, err: error },
        'a peer did not answer for a PostgreSQL client',
      )
      return NO_ANSWER
    }
  }
  const localRoleOf = async (database: string, name: string): Promise<ServerRole | null> => {
    const engine = databases.get(database).local?.engine
    return engine?.kind === 'postgres' ? await (engine as PostgresEngine).roleOf(name) : null
  }
  const roleOf = async (database: string, name: string): Promise<ServerRole | null> => {
    let role = await localRoleOf(database, name)
    const copies = databases
      .get(database)
      .candidates()
      .filter((copy) => copy.offer.engine === 'postgres' && copy.ready && isActive(copy))
    for (const { peerId } of copies.slice(0, COPIES_ASKED_MAX))
      role ??= (await ask(peerId, { ask: 'role', database, name })).role
    return role
  }
  const cancels = new CancelRequests({ peerId: self.peerId, peers, ask, clock })
  await mesh.onRequest(CLIENTS_PROTOCOL, QUESTION_BYTES_MAX, async (from, bytes) => {
    const question = decodeQuestion(bytes)
    if (question === null) return encodeExchange(NO_ANSWER)
    if (question.ask === 'cancel') {
      // The key is the permission, as at the port for clients.
      const key = Buffer.from(question.key, 'hex')
      return encodeExchange({
        ...NO_ANSWER,
        isCancelled: cancels.keys.cancel({ ...question, key }),
      })
    }
    if (!permissions.allows('queries', [from])) return encodeExchange(NO_ANSWER)
    return encodeExchange({
      ...NO_ANSWER,
      role: await localRoleOf(question.database, question.name),
    })
  })
  const check: DatabaseCheckDeps = {
    databases,
    isInTouch: (peerId) => peerId === self.peerId || peers().includes(peerId),
    isUnjoined: () =>
      (options.seeds.length > 0 || options.join !== null) && members.members().length === 0,
    clock,
  }
  return {
    cancels,
    roles: new RoleWarnings({ roleOf, clock }),
    checkServed: (database, signal) => checkServed(check, database, signal),
  }
}
