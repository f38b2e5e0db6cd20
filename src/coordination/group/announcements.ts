/** Sends the leader's notices to all other nodes, and repeats them for members that missed one. */
import type { ConsensusFrame } from '../wire/frames.ts'
import type { ManagedMember } from '../voters/voter-manager.ts'

export type Notice = Extract<ConsensusFrame, { kind: 'notice' }>

export interface AnnouncementsParts {
  readonly selfPeerId: string
  readonly members: () => readonly ManagedMember[]
  /** Returns the current notice; null while this node does not lead. */
  readonly notice: () => Notice | null
  /** Returns false if the frame was dropped. */
  readonly send: (peerId: string, notice: Notice) => boolean
}

export class Announcements {
  readonly #parts: AnnouncementsParts
  /** Members that have not received the latest notice. */
  readonly #uninformed = new Set<string>()

  constructor(parts: AnnouncementsParts) {
    this.#parts = parts
  }

  /** Sends the notice to every member. */
  announce(): void {
    for (const { peerId } of this.#parts.members()) this.#uninformed.add(peerId)
    this.send()
  }

  /** Sends the notice again to a member that joined or may have missed it. */
  repeatFor(peerId: string): void {
    if (this.#parts.notice() !== null) this.#uninformed.add(peerId)
  }

  /** Sends the notices that are still due. Call it regularly. */
  send(): void {
    const { members, notice, selfPeerId } = this.#parts
    const news = notice()
    if (news === null) this.#uninformed.clear()
    else if (this.#uninformed.size > 0)
      for (const { peerId, awayMs } of members())
        if (awayMs === 0 && this.#uninformed.has(peerId))
          if (peerId === selfPeerId || this.#parts.send(peerId, news))
            this.#uninformed.delete(peerId)
  }

  /**
   * Tells a member that one of its claims has changed. If that is lost, its next renewal finds out.
   */
  tellOfClaims(peerId: string): void {
    const news = this.#parts.notice()
    if (news !== null) this.#parts.send(peerId, { ...news, claimsChanged: true })
  }
}
