/** Sends the leader's notices to all other nodes, and repeats them for members that missed one. */
import type { ConsensusFrame } from '../wire/frames.ts'
import type { ManagedMember } from '../voters/voter-manager.ts'

export type Notice = Extract<ConsensusFrame, { kind: 'notice' }>

export interface AnnouncementsDeps {
  readonly selfPeerId: string
  readonly members: () => readonly ManagedMember[]
  /** Returns the current notice; null while this node does not lead. */
  readonly notice: () => Notice | null
  /** Returns false if the frame was dropped. */
  readonly send: (peerId: string, notice: Notice) => boolean
}

export class Announcements {
  readonly #deps: AnnouncementsDeps
  /** Members that have not received the latest notice. */
  readonly #uninformed = new Set<string>()

  constructor(deps: AnnouncementsDeps) {
    this.#deps = deps
  }

  /** Sends the notice to every member. */
  announce(): void {
    for (const { peerId } of this.#deps.members()) this.#uninformed.add(peerId)
    this.send()
  }

  /** Sends the notice again to a member that joined or may have missed it. */
  repeatFor(peerId: string): void {
    if (this.#deps.notice() !== null) this.#uninformed.add(peerId)
  }

  /** Sends the notices that are still due. Call it regularly. */
  send(): void {
    const { members, notice, selfPeerId } = this.#deps
    const current = notice()
    if (current === null) this.#uninformed.clear()
    if (current === null || this.#uninformed.size === 0) return
    const due = members().filter(({ peerId }) => this.#uninformed.has(peerId))
    // Refilling the set drops the members that the mesh has forgotten.
    this.#uninformed.clear()
    for (const { peerId, awayMs } of due)
      if (awayMs > 0 || (peerId !== selfPeerId && !this.#deps.send(peerId, current)))
        this.#uninformed.add(peerId)
  }

  /**
   * Notifies a member that one of its claims has changed. If the notice is lost, the member's next
   * renewal finds the change.
   */
  notifyOfClaims(peerId: string): void {
    const current = this.#deps.notice()
    if (current !== null) this.#deps.send(peerId, { ...current, claimsChanged: true })
  }
}
