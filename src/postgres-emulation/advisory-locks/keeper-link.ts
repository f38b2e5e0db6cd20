/** The connection of this node's sessions to one keeper of locks, here or at a peer. */
import type { Endpoint, LockAnswer, LockRequest, LockStep } from './lock-messages.ts'

/** A first lock waits this long while the primary moves. */
export const MOVING_MS = 20_000

/** One session's use of a link. It has one request open at a time. */
export interface KeeperSession {
  /** Never rejects. A new request replaces the open one, which is then never answered. */
  ask(step: LockStep): Promise<LockAnswer>
  /** Releases the session's locks. */
  leave(): void
}

interface Member {
  readonly onLost: (reason: string) => void
  open: { readonly id: number; readonly resolve: (answer: LockAnswer) => void } | null
}

export class KeeperLink implements Endpoint<LockAnswer> {
  readonly #keeper: Endpoint<LockRequest>
  readonly #closeReason: string
  readonly #members = new Map<number, Member>()
  #lastId = 0
  #isClosed = false
  #isRetired = false

  constructor(name: string, connect: (link: Endpoint<LockAnswer>) => Endpoint<LockRequest>) {
    this.#closeReason = `the connection to ${name} has ended`
    this.#keeper = connect(this)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** `onLost` is called when the keeper no longer has the session's locks. */
  join(onLost: Member['onLost']): KeeperSession {
    const session = ++this.#lastId
    const member: Member = { onLost, open: null }
    if (!this.#isClosed) this.#members.set(session, member)
    return {
      ask: (step) =>
        new Promise((resolve) => {
          const id = ++this.#lastId
          member.open = { id, resolve }
          if (this.#members.has(session)) this.#keeper.handle({ ...step, id, session })
          else resolve({ id, session, outcome: 'lost', reason: this.#closeReason })
        }),
      leave: () => {
        if (this.#members.delete(session))
          this.#keeper.handle({ ask: 'unlock', locks: null, id: 0, session })
        if (this.#isRetired) this.retire()
      },
    }
  }

  handle(answer: LockAnswer): void {
    const member = this.#members.get(answer.session)
    const isLost = answer.outcome === 'lost'
    if (isLost) {
      this.#members.delete(answer.session)
      member?.onLost(answer.reason ?? '')
    }
    if (isLost || member?.open?.id === answer.id) member?.open?.resolve(answer)
  }

  /** Closes the link after its last session. */
  retire(): void {
    this.#isRetired = true
    if (this.#members.size === 0) this.close()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const session of [...this.#members.keys()])
      this.handle({ id: 0, session, outcome: 'lost', reason: this.#closeReason })
    this.#keeper.close()
  }
}
