/** Carries a change of the settings `failover`, `sync` and `withoutFollower` to the primary. */
import * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'
import { pause } from '../../../base/time/clock.ts'
import type { MessagesPlane } from '../../../mesh/messages/open-messages.ts'
import type { TakeoverSettings } from '../../views.ts'
import { unwritableError } from '../follow-error.ts'
import { replicaOf, type ReplicationDeps } from '../open-replication.ts'
import type { Replica } from '../replica.ts'
import { isInForce, NO_POLICY, type Policy } from './core/record.ts'
import type { Takeover } from './open-takeover.ts'
import { policyOf, settingsOf, writtenSyncOf } from './options.ts'
import { SETTINGS_TYPE } from './types.ts'

export interface PolicyChangesDeps extends ReplicationDeps {
  readonly messages: Pick<MessagesPlane, 'product'>
  readonly takeover: Pick<Takeover, 'check' | 'refresh' | 'untilVoters'>
}

const ANSWER_MS = 30_000
/** Running writes must end within this time. */
const DRAIN_MS = 5_000
const DRAIN_POLL_MS = 5

const settingsSchema = z.object({
  failover: z.enum(['auto', 'manual']),
  sync: z.literal([0, 1]),
  withoutFollower: z.enum(['continue', 'block']),
})
const changeSchema = z.object({ database: z.string().max(64), settings: settingsSchema.partial() })
export type Change = z.infer<typeof changeSchema>

export class PolicyChanges {
  readonly #deps: PolicyChangesDeps
  readonly #changing = new Set<Replica>()

  constructor(deps: PolicyChangesDeps) {
    this.#deps = deps
  }

  /** Changes the settings that are given, and returns all. @throws MeshError */
  async change(change: Change): Promise<TakeoverSettings> {
    const { databases, membership, messages } = this.#deps
    const { database } = change
    const served = databases.get(database)
    if (replicaOf(served)?.role === 'primary') return await this.#apply(change)
    const primary = served
      .remoteCopies()
      .find(({ peerId, offer }) => offer.engine === 'duckdb' && served.isPrimaryAt(peerId))
    if (primary === undefined) throw noPrimaryError(database)
    const to = { peerId: primary.peerId, name: membership.nameOf(primary.peerId) }
    const answer = await messages.product.request(to, SETTINGS_TYPE, change, {
      timeoutMs: ANSWER_MS,
    })
    const settings = settingsSchema.safeParse(answer).data
    if (settings === undefined)
      throw new MeshError('ERR_PROTOCOL', `${to.name} has sent malformed settings of ${database}`)
    return settings
  }

  /** @throws MeshError */
  async answer(peerId: string, body: unknown): Promise<TakeoverSettings> {
    const { permissions, self, nameOf } = this.#deps.membership
    const change = changeSchema.safeParse(body).data
    if (change === undefined)
      throw new MeshError('ERR_PROTOCOL', 'a change of the settings of takeover is malformed')
    if (Object.keys(change.settings).length === 0 || permissions.allows('settings', [peerId]))
      return await this.#apply(change)
    throw new MeshError('ERR_FORBIDDEN', `${self.name} takes no orders from ${nameOf(peerId)}`, {
      nextStep: `Run the command at ${self.name}, or add ${peerId} to peers.settings there.`,
    })
  }

  async #apply({ database, settings }: Change): Promise<TakeoverSettings> {
    const { databases, takeover } = this.#deps
    const replica = replicaOf(databases.get(database))
    if (replica?.engine?.isReadOnly === true) throw unwritableError(database)
    if (replica?.role !== 'primary') throw noPrimaryError(database)
    const before = replica.policy ?? NO_POLICY
    if (Object.keys(settings).length === 0) return settingsOf(before)
    const policy = policyAfter(before, settings)
    if (!isInForce(policy) && !isInForce(before)) return settingsOf(before)
    if (this.#changing.has(replica) || replica.gate.closedFor !== null) throw busyError(database)
    this.#changing.add(replica)
    try {
      await takeover.untilVoters(policy)
      if (isInForce(policy)) takeover.check(database, policy)
      if (replica.lease?.isReleased === false) replica.lease.command(policy)
      else await this.#renewLease(replica, policy)
      await replica.lease?.untilAgreed()
      return settingsOf(policy)
    } finally {
      this.#changing.delete(replica)
    }
  }

  /** Writes that began without a lease would not wait for a follower, so they must end first. */
  async #renewLease(replica: Replica, policy: Policy): Promise<void> {
    const { takeover, clock } = this.#deps
    const { database, gate } = replica
    if (gate.closedFor !== null) throw busyError(database)
    gate.closedFor = 'writes'
    try {
      const untilMs = clock.nowMs() + DRAIN_MS
      for (; gate.running > 0; await pause(clock, DRAIN_POLL_MS))
        if (clock.nowMs() >= untilMs) throw busyError(database)
      await replica.renewLease(policy)
      takeover.refresh()
    } finally {
      gate.closedFor = null
    }
  }
}

/** @throws MeshError ERR_OPTION_INVALID */
function policyAfter(before: Policy, settings: Change['settings']): Policy {
  const after = { ...settingsOf(before), sync: writtenSyncOf(before), ...settings }
  const policy = policyOf(after) ?? NO_POLICY
  if (policy.isSynchronous) return policy
  if (settings.withoutFollower === 'block')
    throw new MeshError('ERR_OPTION_INVALID', 'withoutFollower needs sync=1', {
      nextStep: 'Add --sync 1.',
    })
  return { ...policy, blocksAlone: false }
}

function noPrimaryError(database: string): MeshError {
  return new MeshError('ERR_NOT_PRIMARY', `no node has a DuckDB primary of ${database} now`, {
    nextStep: `See rdb db:nodes ${database}. Start the primary, or let a follower take over.`,
  })
}

function busyError(database: string): MeshError {
  return new MeshError(
    'ERR_HANDOVER',
    `the primary of ${database} is busy with open transactions, a handover or another change`,
    { nextStep: 'Let them end, and run the command again.' },
  )
}
