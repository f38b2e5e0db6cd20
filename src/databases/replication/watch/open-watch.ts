/** Shows the copies of all members, which it asks only when somebody looks, and verifies them. */
import { anySignal } from '../../../base/any-signal.ts'
import type { Stoppable } from '../../../base/closers.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { parseFields } from '../../../base/json-fields.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import type { Database } from '../../database.ts'
import type {
  NodesView,
  ReplicatedCopyView,
  ReplicationView,
  VerificationProgress,
} from '../../views.ts'
import { copyRoleOf } from '../core/offered-role.ts'
import { followError } from '../follow-error.ts'
import type { Replication } from '../open-replication.ts'
import type { Takeover, TakeoverDeps } from '../takeover/open-takeover.ts'
import { replicationView } from './copy-status.ts'
import type { LocalChecks } from './local-checks.ts'
import { withTakeoverNotes } from './takeover-notes.ts'
import { takeoverView } from './takeover-status.ts'
import type { Answers, Ask, Question } from './wire.ts'

export interface CopyWatchDeps extends TakeoverDeps {
  readonly takeover: Pick<Takeover, 'counters' | 'recordOf'>
  readonly replication: Pick<Replication, 'counters'>
}

interface Asked {
  readonly atMs: number
  /** Never rejects. */
  readonly answered: Promise<void>
  isOpen: boolean
  last: { readonly atMs: number; readonly copies: Answers['status']['copies'] } | null
}

const PROTOCOL = '/reedbase/copy-checks/1.0'
const QUESTION_BYTES_MAX = 1_024
const ANSWER_BYTES_MAX = 2 * 2 ** 20
const TIMEOUT_MS = 8_000
/** A view waits this long for a peer. Then it shows the peer's last answer, if that is recent. */
const WAIT_MS = 750
const RECENT_MS = 15_000
/** Views that come within this time share one question. */
const SHARED_MS = 200

export async function openCopyWatch(deps: CopyWatchDeps): Promise<CopyWatch> {
  const watch = new CopyWatch(deps)
  await deps.membership.mesh.onRequest(PROTOCOL, QUESTION_BYTES_MAX, async (from, bytes) =>
    Buffer.from(JSON.stringify(await watch.answerPeer(from, bytes))),
  )
  return watch
}

export class CopyWatch implements Stoppable {
  readonly #deps: CopyWatchDeps
  readonly #stopping = new AbortController()
  readonly #asked = new Map<string, Asked>()
  #checks: Promise<LocalChecks> | null = null
  #dropped = 0

  constructor(deps: CopyWatchDeps) {
    this.#deps = deps
  }

  counters(): { readonly dropped: number } {
    const { replication, takeover } = this.#deps
    return { dropped: this.#dropped + replication.counters.dropped + takeover.counters.dropped }
  }

  /** Returns null unless the local copy is a source or a follower. */
  statusOf(database: Database): ReplicationView | null {
    const deps = this.#deps
    const node = { self: deps.membership.self.peerId, dataDir: deps.dataDir }
    return replicationView(database, node, takeoverView(database, deps))
  }

  /** Lists the sources and followers, except those whose node does not answer. Never rejects. */
  async copies(databases = this.#deps.databases.all()): Promise<ReplicatedCopyView[]> {
    const { membership, clock } = this.#deps
    const { self, access, nameOf } = membership
    for (const [peerId, { atMs }] of this.#asked)
      if (clock.nowMs() - atMs > RECENT_MS) this.#asked.delete(peerId)
    const remote = databases.flatMap((database) =>
      database
        .remoteCopies()
        .filter(({ state }) => state === 'alive' || state === 'suspect')
        .filter(({ peerId, offer }) => copyRoleOf(offer) !== 'plain' && access.isAllowed(peerId))
        .map(({ peerId, state }) => ({ name: database.name, peerId, state })),
    )
    const alive = remote.filter(({ state }) => state === 'alive').map(({ peerId }) => peerId)
    await Promise.all(Array.from(new Set(alive), (peerId) => this.#refresh(peerId)))
    const local = this.#statuses(databases).map((copy) => ({ ...copy, peerId: self.peerId }))
    const others = remote.flatMap(({ name, peerId }) => {
      const last = this.#asked.get(peerId)?.last ?? null
      const recent = last !== null && clock.nowMs() - last.atMs <= RECENT_MS ? last.copies : []
      return recent.filter(({ database }) => database === name).map((copy) => ({ ...copy, peerId }))
    })
    return [...local, ...others].map((copy) => ({ ...copy, node: nameOf(copy.peerId) }))
  }

  /** Adds the status of each source and follower. Never rejects. */
  async describe(view: NodesView): Promise<NodesView> {
    const copies = await this.copies([this.#deps.databases.get(view.database)])
    const found = new Map<string, ReplicationView>(
      copies.map(({ database: _database, node: _node, peerId, ...status }) => [peerId, status]),
    )
    const nodes = view.nodes.map((node) => {
      const replication = found.get(node.peerId)
      // Load reports are some seconds old.
      return replication === undefined ? node : { ...node, lagMs: replication.lagMs, replication }
    })
    return { ...view, nodes: withTakeoverNotes(nodes) }
  }

  async *verify(name: string, signal: AbortSignal): AsyncGenerator<VerificationProgress> {
    const { verifyCopies } = await import('./verify.ts')
    const ended = anySignal([signal, this.#stopping.signal])
    const database = this.#deps.databases.get(name)
    yield* verifyCopies(database, { ...this.#deps, ask: this.#ask, signal: ended })
  }

  async answerPeer(peerId: string, bytes: Uint8Array): Promise<object> {
    const { questionSchema } = await import('./wire.ts')
    const question = questionSchema.safeParse(parseFields(bytes)).data
    if (question === undefined) {
      this.#dropped++
      return { error: 'its version does not know the question' }
    }
    try {
      const remote = { kind: 'peer', peerId } as const
      this.#deps.membership.permissions.check('queries', { remote, visited: [] })
      return await this.#answer(question)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      return { error: error.message }
    }
  }

  stop(): void {
    this.#stopping.abort()
  }

  #statuses(databases: readonly Database[]): Answers['status']['copies'] {
    return databases.flatMap((database) => {
      const view = this.statusOf(database)
      return view === null ? [] : { database: database.name, ...view }
    })
  }

  async #answer(question: Question): Promise<Answers[Question['type']]> {
    if (question.type === 'status') return { copies: this.#statuses(this.#deps.databases.served()) }
    this.#checks ??= import('./local-checks.ts').then(
      ({ LocalChecks }) => new LocalChecks({ ...this.#deps, signal: this.#stopping.signal }),
    )
    const checks = await this.#checks
    return question.type === 'check' ? await checks.check(question) : checks.states(question)
  }

  readonly #ask = (async (peerId: string, question: Question): Promise<unknown> => {
    const { self, mesh } = this.#deps.membership
    if (peerId === self.peerId) return await this.#answer(question)
    const [{ answerSchemas }, bytes] = await Promise.all([
      import('./wire.ts'),
      mesh.request(peerId, PROTOCOL, Buffer.from(JSON.stringify(question)), {
        timeoutMs: TIMEOUT_MS,
        responseBytesMax: ANSWER_BYTES_MAX,
        signal: this.#stopping.signal,
      }),
    ])
    const fields = parseFields(bytes)
    const { data } = answerSchemas[question.type].safeParse(fields)
    if (data !== undefined) return data
    const { error } = fields
    if (typeof error !== 'string') this.#dropped++
    const reason = typeof error === 'string' ? error.slice(0, 2_000) : 'its answer is malformed'
    throw followError(reason, 'Look at the log of that node.')
  }) as Ask

  /** Does not wait again for a question that is already late. */
  async #refresh(peerId: string): Promise<void> {
    const { clock, log } = this.#deps
    let asked = this.#asked.get(peerId)
    if (asked === undefined || (!asked.isOpen && clock.nowMs() - asked.atMs > SHARED_MS)) {
      const answered = this.#ask(peerId, { type: 'status' })
        .then(({ copies }) => {
          next.last = { atMs: clock.nowMs(), copies }
        })
        .catch((error: unknown) => {
          log.debug({ peerId }, `the state of a peer's copies is unknown: ${errorMessage(error)}`)
        })
        .finally(() => {
          next.isOpen = false
        })
      const next: Asked = { atMs: clock.nowMs(), answered, isOpen: true, last: asked?.last ?? null }
      this.#asked.set(peerId, (asked = next))
    }
    await waitAtMost(clock, Math.max(0, asked.atMs + WAIT_MS - clock.nowMs()), asked.answered)
  }
}
