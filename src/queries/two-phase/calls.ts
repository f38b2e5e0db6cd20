/**
 * Requests about transactions that are no longer open, to the primary of a database or to a
 * coordinator. They are messages of the product, so they need no slot, and no client can send them.
 * All of them may be repeated.
 */
import { MeshError, notStarted } from '../../base/errors.ts'
import { isDatabaseName } from '../../base/name-forms.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { Member } from '../../mesh/membership/core/types.ts'
import { readName, writeName } from './core/prepared-names.ts'
import type { Presence } from './core/recovery.ts'
import { coordinatorOf, LOG, type Outcome, type Register, type Decision } from './core/registers.ts'
import type { Listing } from './core/sweep.ts'
import { CALL_TYPE, type Shared } from './deps.ts'
import type { LogDecisions } from './log-decisions.ts'
import type { PreparedBranchView } from './views.ts'

export interface FinishRequest {
  readonly database: string
  readonly name: string
  readonly outcome: Outcome
  /** The store in which the branch was prepared; null for any. */
  readonly store: string | null
}

export interface CallHandlers {
  readonly holds: (register: Pick<Register, 'key' | 'version'>) => Promise<boolean>
  readonly settle: (register: Register) => Promise<Decision>
  readonly list: (database: string) => Promise<Listing>
  readonly doubts: (database: string) => Promise<PreparedBranchView[]>
  /** Resolves when the branch is not prepared any more, with a position that covers its end. */
  readonly finish: (request: FinishRequest) => Promise<string | null>
}

type Name = keyof CallHandlers
type Asked<N extends Name> = Parameters<CallHandlers[N]>[0]
type Answer<N extends Name> = Awaited<ReturnType<CallHandlers[N]>>
type Fields = Readonly<Record<string, unknown>>

interface CallsDeps extends Shared {
  readonly handlers: CallHandlers
  readonly agreed: LogDecisions
}

const PRESENCE_TIMEOUT_MS = 1_000
const CALL_TIMEOUT_MS = 5_000

const CHECKS: Readonly<Record<Name, (asked: unknown, fields: Fields) => boolean>> = {
  holds: (_, { key, version }) => typeof key === 'string' && typeof version === 'number',
  settle: (asked) => isRegister(asked),
  list: isDatabaseName,
  doubts: isDatabaseName,
  finish: (_, { database, name, outcome, store }) =>
    isDatabaseName(database) &&
    typeof name === 'string' &&
    readName(name) !== null &&
    (outcome === 'commit' || outcome === 'abort') &&
    (store === null || typeof store === 'string'),
}

export class Calls {
  readonly #deps: CallsDeps

  constructor(deps: CallsDeps) {
    this.#deps = deps
  }

  /** Asks the coordinator whether it still uses a register. Never rejects. */
  async presence({ key, version }: Pick<Register, 'key' | 'version'>): Promise<Presence> {
    const { self, members } = this.#deps.membership
    const peerId = coordinatorOf({ key })
    const isGone = (): boolean => {
      const member = members.member(peerId)
      return peerId !== self.peerId && (member === undefined || !answers(member))
    }
    try {
      if (isGone()) return 'left'
      const holds = await this.#call(peerId, 'holds', { key, version }, PRESENCE_TIMEOUT_MS)
      return holds ? 'holds' : 'left'
    } catch {
      return isGone() ? 'left' : 'silent'
    }
  }

  /** Aborts a transaction unless it is decided. @throws MeshError if the site does not answer */
  settle(register: Register): Promise<Decision> {
    const { decider: site } = register
    return site === LOG
      ? this.#deps.agreed.settle(register)
      : this.atPrimary(site, 'settle', register)
  }

  /** @throws MeshError */
  async atPrimary<N extends Name>(database: string, name: N, asked: Asked<N>): Promise<Answer<N>> {
    const { databases, membership } = this.#deps
    const owner = databases.get(database)
    const primaries = owner.candidates().filter(({ role }) => role === 'primary')
    const up = primaries.filter(({ member }) => answers(member))
    const peerId =
      owner.local?.role === 'primary'
        ? membership.self.peerId
        : (up.find(({ ready }) => ready) ?? up[0] ?? primaries[0])?.peerId
    if (peerId === undefined) throw notStarted('ERR_NO_PRIMARY', `${database} has no primary`)
    return await this.#call(peerId, name, asked, CALL_TIMEOUT_MS)
  }

  /** Answers the request of a peer. @throws MeshError ERR_PROTOCOL, ERR_FORBIDDEN */
  async answer(peerId: string, body: unknown): Promise<unknown> {
    const { name, asked } = (body ?? {}) as Fields
    const isKnown = typeof name === 'string' && Object.hasOwn(CHECKS, name)
    if (!isKnown || !CHECKS[name as Name](asked, (asked ?? {}) as Fields))
      throw new MeshError('ERR_PROTOCOL', 'the request about a transaction is malformed')
    const { permissions } = this.#deps.membership
    const sender = { remote: { kind: 'peer', peerId }, visited: [] } as const
    if (name !== 'holds') permissions.check('queries', sender)
    // An abort marker changes no data, and the nodes that recover may have no right to write.
    if (name === 'finish') permissions.check('writes', sender)
    return await this.#run(name as Name, asked)
  }

  async #call<N extends Name>(
    peerId: string,
    name: N,
    asked: Asked<N>,
    timeoutMs: number,
  ): Promise<Answer<N>> {
    const { membership, messages, signal } = this.#deps
    if (peerId === membership.self.peerId) return (await this.#run(name, asked)) as Answer<N>
    const to = { peerId, name: membership.nameOf(peerId) }
    const options = { timeoutMs, signal }
    return (await messages.product.request(to, CALL_TYPE, { name, asked }, options)) as Answer<N>
  }

  #run(name: Name, asked: unknown): Promise<unknown> {
    return this.#deps.handlers[name](asked as never)
  }
}

/** Whether a value from a peer is a register that fits into the name of a prepared transaction. */
export function isRegister(value: unknown): value is Register {
  const { decider: site, identity, key, version } = (value ?? {}) as Fields
  if (![site, identity, key].every((text) => typeof text === 'string')) return false
  if (!Number.isSafeInteger(version)) return false
  const register = value as Register
  return readName(writeName({ mesh: register.identity, register, branch: 0 })) !== null
}

/** A member on probation counts as failed, although it has returned. */
function answers(member: Member): boolean {
  return isActive(member) || member.probationUntilMs !== null
}
