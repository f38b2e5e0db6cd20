/**
 * The start of a primary that coordination has no record of. A node that has lost its disk starts
 * like that, too. So it takes no writes until it knows that no other database has its name.
 */
import { errorMessage, type MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import { followError, handoverError } from '../follow-error.ts'
import type { Source } from '../source/source.ts'
import { LEASE_MS, NO_POLICY, type Policy } from './core/record.ts'
import { ABOUT_VOTERS, refusalOf } from './options.ts'
import { type Namesake, StoredRecord } from './stored-record.ts'
import type { TakeoverMesh } from './types.ts'

const POLL_MS = { held: 100, free: 500 } as const
/** Most obstacles pass sooner, as while the nodes start. */
const LOGGED_AFTER_MS = 5_000

export interface FirstStartDeps {
  readonly database: string
  readonly source: Source
  readonly policy: () => Policy
  /** Called when `hold` may have changed. */
  readonly onChange: () => void
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
}

export class FirstStart {
  readonly #deps: FirstStartDeps
  #unarmed: string | null = 'this node has just started'
  #isNameChecked: boolean
  #namesakes: readonly Namesake[] = []
  #isReplacing = false

  constructor(deps: FirstStartDeps) {
    this.#deps = deps
    this.#isNameChecked = deps.source.history.isAgreed === false
  }

  /** Why the settings `failover` and `sync` are not in force; null once they are. */
  get unarmed(): string | null {
    return this.#unarmed
  }

  /** The error for all queries if the name belongs to another database; otherwise null. */
  get nameTaken(): MeshError | null {
    const { database } = this.#deps
    const [namesake] = this.#namesakes
    if (namesake === undefined) return null
    return followError(
      `coordination knows another database called ${database}, which ${namesake.record.writer.name} has written last`,
      `Start a follower of it, and serve this copy with --follow ${database}. To go on with this file and lose that database, run on this node: rdb db:promote ${database} --force.`,
    )
  }

  /** Why the copy must not present itself as the primary; null if it may. */
  get hold(): string | null {
    if (this.#isNameChecked) return this.nameTaken?.message ?? null
    return `it has not learned yet whether the mesh has another database called ${this.#deps.database}, which needs a peer, and a quorum if there are voters`
  }

  /** Waits for coordination, then notes on disk that a record may exist. */
  async run(mesh: TakeoverMesh): Promise<void> {
    const { database, policy, onChange, signal, clock, log } = this.#deps
    const loggedAtMs = clock.nowMs() + LOGGED_AFTER_MS
    let logged = ''
    while (!signal.aborted) {
      const unarmed = await this.#arm(mesh).then(() => null, errorMessage)
      this.#unarmed = unarmed
      if (unarmed === null) return
      onChange()
      const { hold, nameTaken } = this
      const text =
        hold === null
          ? `${refusalOf(policy(), database, unarmed)}. ${ABOUT_VOTERS}`
          : `The primary of ${database} takes no writes: ${hold}. ${nameTaken?.nextStep ?? ABOUT_VOTERS}`
      if (clock.nowMs() >= loggedAtMs && logged !== text) log.warn({ database }, (logged = text))
      await pause(clock, this.#isNameChecked ? POLL_MS.free : POLL_MS.held, signal)
    }
  }

  /** Ends the records of the other databases with this name. @throws MeshError */
  async replaceNamesakes(mesh: TakeoverMesh, signal: AbortSignal): Promise<void> {
    const { database, clock } = this.#deps
    const { peerId, name } = mesh.self
    const alive = this.#namesakes.find(({ record }) => mesh.statusOf(record.writer.peerId) === 'up')
    if (alive !== undefined)
      throw handoverError(
        `${alive.record.writer.name} has the writes of the other database called ${database}, and is alive`,
        `Serve this file under another name, or run rdb db:unregister ${database} there first.`,
      )
    this.#isReplacing = true
    try {
      for (const { identity, record, version: ifVersion } of this.#namesakes) {
        const stored = new StoredRecord(database, identity, mesh)
        const { cuts, epoch } = record
        const ended = { epoch: epoch + 1, writer: { peerId, name }, follower: null, cuts }
        const change = { ...ended, policy: NO_POLICY, isChallenged: false }
        const answer = await stored.ask({ kind: 'change', record: change, ifVersion }, signal)
        if (answer.kind !== 'found')
          throw (
            stored.failure ??
            handoverError(
              `the writer of the other database called ${database} has changed meanwhile`,
              'Run the command again.',
            )
          )
      }
    } finally {
      // A writer that is only cut off holds its lease for this long.
      await pause(clock, LEASE_MS, this.#deps.signal)
      this.#isReplacing = false
    }
  }

  /** @throws Error with the reason why the settings are not in force */
  async #arm(mesh: TakeoverMesh): Promise<void> {
    const { database, source, policy, signal } = this.#deps
    const lack = policy().isAutomatic ? mesh.lackOfVoters() : null
    if (mesh.coordination() !== 'open') {
      if (mesh.coordination() === 'none') await this.#noteChecked()
      throw new Error(lack ?? 'this mesh has no coordination group')
    }
    const namesakes = await new StoredRecord(database, source.history.identity, mesh).namesakes(
      signal,
    )
    if (!this.#isReplacing) this.#namesakes = namesakes
    const { nameTaken } = this
    if (nameTaken !== null) {
      this.#isNameChecked = true
      if (source.history.isAgreed === false) await source.setAgreed(undefined)
      throw nameTaken
    }
    if (lack !== null) {
      await this.#noteChecked()
      throw new Error(lack)
    }
    await source.setAgreed(true)
    this.#isNameChecked = true
  }

  async #noteChecked(): Promise<void> {
    const { source } = this.#deps
    this.#isNameChecked = true
    if (source.history.isAgreed === undefined) await source.setAgreed(false)
  }
}
