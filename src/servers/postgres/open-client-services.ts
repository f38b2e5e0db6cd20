/** Opens the parts of a PostgreSQL client's login and cancel request that need the whole mesh. */
import { isDeepStrictEqual } from 'node:util'
import type { PlaneDeps } from '../../base/plane.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Databases } from '../../databases/databases.ts'
import type { PostgresEngine, ServerRole } from '../../engines/postgres/engine-options.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { PeerRequests } from '../../mesh/membership/peer-requests.ts'
import { CancelRequests } from './cancel-requests.ts'
import { checkServed, type DatabaseCheckDeps } from './login/database-check.ts'
import { NamedRoles } from './login/named-roles.ts'
import { challengeAt, checkProofAt } from './login/role-scram.ts'
import {
  CLIENT_REQUESTS,
  NO_ANSWER,
  type AskPeer,
  type PeerAnswer,
  type PeerQuestion,
} from './peer-questions.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { CodeVersions } from './code-versions.ts'
import type { Discovery } from '../../databases/discovery/open-discovery.ts'
import { type AbsentDatabase } from '../../databases/discovery/database-lookup.ts'

/** Copies that are asked about a role, one after the other. */
const COPIES_ASKED_MAX = 3
/** Steps of SCRAM logins at peers. A peer takes 8 requests, and cancel requests need some. */
const SCRAM_QUESTIONS_MAX = 4

export interface ClientServicesDeps extends PlaneDeps {
  readonly serverLinks: { readonly targets: { serves(database: string): boolean } }
  readonly options: { readonly seeds: readonly unknown[]; readonly join: unknown }
  readonly pauses: { readonly gate: { has(database: string): boolean } }
  readonly membership: MembershipPlane
  readonly databases: Databases
  readonly discovery: Pick<Discovery, 'lookup'>
}

type ScramQuestion = Extract<PeerQuestion, { ask: 'challenge' | 'proof' }>

export interface ClientServices {
  /** Puts a step of a role's SCRAM login to the primary's node, or else to a replica's. */
  askScram(question: ScramQuestion, signal: AbortSignal): Promise<PeerAnswer>
  readonly lookup: Discovery['lookup']
  readonly cancels: Pick<CancelRequests, 'keys' | 'deliver' | 'find'>
  readonly codeVersions: Pick<CodeVersions, 'at'>
  /** Looks for the database at its server, if an entry `*` decides whether it exists. */
  find(database: string, signal: AbortSignal): Promise<AbsentDatabase | null>
  /** Whether the name is a PostgreSQL role other than the node's; null if no server says. */
  isOtherRole(database: string, name: string): Promise<boolean | null>
  /** Returns why a login to the database is refused, or null. May wait for a node that restarts. */
  checkServed(database: string, signal: AbortSignal): Promise<ReportFields | null>
}

export async function openClientServices(deps: ClientServicesDeps): Promise<ClientServices> {
  const { options, membership, databases, clock, log } = deps
  const { lookup } = deps.discovery
  const { mesh, members, permissions, self } = membership
  const peers = (): string[] =>
    members
      .members()
      .filter(isActive)
      .map(({ signed }) => signed.record.peerId)
  const requests = new PeerRequests(mesh, CLIENT_REQUESTS)
  const ask: AskPeer = async (peerId, question) => {
    try {
      return await requests.ask(peerId, question)
    } catch (error) {
      log.debug(
        { peerId, ask: question.ask, err: error },
        'a peer did not answer for a PostgreSQL client',
      )
      return NO_ANSWER
    }
  }
  const localRoleOf = async (database: string, name: string): Promise<ServerRole | null> => {
    const engine = databases.get(database).catalogEngine
    return engine?.kind === 'postgres' ? await (engine as PostgresEngine).roleOf(name) : null
  }
  const roleOf = async (database: string, name: string): Promise<ServerRole | null> => {
    const owner = databases.get(database)
    const copies = owner
      .candidates()
      .filter((copy) => copy.offer.engine === 'postgres' && copy.ready && isActive(copy))
    const primary = copies.find(({ peerId }) => owner.isPrimaryAt(peerId))
    let role = await localRoleOf(database, name)
    // A replica may lack a new role.
    const isCertain = role?.isOtherRole === true || role?.nodeRole === name
    if (primary !== undefined && !isCertain && owner.catalogEngine?.role !== 'primary')
      role = (await ask(primary.peerId, { ask: 'role', database, name })).role ?? role
    for (const { peerId } of copies.slice(0, COPIES_ASKED_MAX))
      role ??= (await ask(peerId, { ask: 'role', database, name })).role
    return role
  }
  const answerScram = async (question: ScramQuestion): Promise<PeerAnswer> => {
    const local = databases.get(question.database).catalogEngine
    if (local?.kind !== 'postgres') return NO_ANSWER
    const engine = local as PostgresEngine
    return question.ask === 'challenge'
      ? { ...NO_ANSWER, challenge: await challengeAt(engine, question.name) }
      : { ...NO_ANSWER, keys: await checkProofAt(engine, question.name, question) }
  }
  // The limit of client connections bounds the queue.
  const scramSlots = new Semaphore({ slots: SCRAM_QUESTIONS_MAX, waitingMax: Infinity })
  const askScram = async (question: ScramQuestion, signal: AbortSignal): Promise<PeerAnswer> => {
    const database = databases.get(question.database)
    const own = database.catalogEngine
    const copies = database
      .candidates()
      .filter((copy) => copy.offer.engine === 'postgres' && copy.ready && isActive(copy))
    const isHere = own?.isReady() === true && own.kind === 'postgres'
    const primary = copies.find(({ peerId }) => database.isPrimaryAt(peerId))
    const copy = isHere ? (own.role === 'primary' ? undefined : primary) : (primary ?? copies[0])
    const askAt = async (peerId?: string): Promise<PeerAnswer> =>
      peerId === undefined
        ? await answerScram(question)
        : await scramSlots.run(async () =>
            signal.aborted ? NO_ANSWER : await ask(peerId, question),
          )
    const answer = await askAt(copy?.peerId)
    const { challenge = null } = answer
    if (database.cluster === null || challenge === null) return answer
    // Several writers have a salt each, unless one verifier was copied. Keys fit only one salt.
    const writers = copies.filter((other) => other !== copy && database.isPrimaryAt(other.peerId))
    const others = await Promise.all(writers.map(({ peerId }) => askAt(peerId)))
    const isAlike = others.every(
      (other) => other === NO_ANSWER || isDeepStrictEqual(other.challenge, challenge),
    )
    return isAlike ? answer : NO_ANSWER
  }

  const codeVersions = new CodeVersions({ databases, selfId: self.peerId, ask, clock })
  const cancels = new CancelRequests({ peerId: self.peerId, peers, ask, clock })
  await requests.serve(async (from, question) => {
    const isSignal = question?.ask === 'session' || question?.ask === 'end'
    if (isSignal && !permissions.allows('writes', [from])) return NO_ANSWER
    if (question?.ask === 'session')
      return { ...NO_ANSWER, session: cancels.keys.find(question.database, question.processId) }
    if (question?.ask === 'cancel' || question?.ask === 'end') {
      // The key is the permission to cancel, as at the port for clients.
      const request = { ...question, key: Buffer.from(question.key, 'hex') }
      const isCancelled = await cancels.handleForwarded(request, question.ask === 'end')
      return { ...NO_ANSWER, isCancelled }
    }
    if (question === null || !permissions.allows('queries', [from])) return NO_ANSWER
    // Listed servers are not offered to peers.
    if (databases.get(question.database).local === null) return NO_ANSWER
    if (question.ask === 'code')
      return { ...NO_ANSWER, codeVersion: await codeVersions.at(question.database, self.peerId) }
    if (question.ask !== 'role') return await answerScram(question)
    return { ...NO_ANSWER, role: await localRoleOf(question.database, question.name) }
  })
  const check: DatabaseCheckDeps = {
    databases,
    isInTouch: (peerId) => peerId === self.peerId || peers().includes(peerId),
    isUnjoined: () =>
      (options.seeds.length > 0 || options.join !== null) && !members.hasHeardOfMembers,
    clock,
  }
  const roles = new NamedRoles({ roleOf, isPaused: (name) => deps.pauses.gate.has(name), clock })
  return {
    askScram,
    find: async (database) => (lookup.covers(database) ? await lookup.find(database) : null),
    codeVersions,
    lookup,
    cancels,
    isOtherRole: async (database, name) =>
      deps.serverLinks.targets.serves(database) && (await roles.isOtherRole(database, name)),
    checkServed: (database, signal) => checkServed(check, database, signal),
  }
}
