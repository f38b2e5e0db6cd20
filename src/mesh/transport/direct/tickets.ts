/**
 * Tickets, each of which lets a peer open one direct stream. They are requested on a libp2p
 * connection, which has proved cluster key, label, wire version and both PeerIds. So whoever knows
 * the secret has proved all of them.
 */
import { randomBytes } from 'node:crypto'

/** Length of a ticket's id. */
export const TICKET_ID_BYTES = 16
/** Length of a ticket's secret. */
export const TICKET_SECRET_BYTES = 32
/** Time from issuing a ticket to the end of the handshake that uses it. */
export const TICKET_LIFE_MS = 10_000

export interface Ticket<Owner> {
  /** Hexadecimal id, which is sent in the clear. */
  readonly id: string
  readonly secret: Buffer
  /** The connection on which it was requested. */
  readonly owner: Owner
  readonly protocol: string
  readonly expiresMs: number
}

export class Tickets<Owner> {
  readonly #perOwnerMax: number
  readonly #tickets = new Map<string, Ticket<Owner>>()
  readonly #counts = new Map<Owner, number>()

  /** `perOwnerMax` limits the unused tickets of one owner. */
  constructor(perOwnerMax: number) {
    this.#perOwnerMax = perOwnerMax
  }

  get size(): number {
    return this.#tickets.size
  }

  /** Issues a ticket; null when the owner has too many unused ones. */
  issue(owner: Owner, protocol: string, nowMs: number): Ticket<Owner> | null {
    this.#expire(nowMs)
    const count = this.#counts.get(owner) ?? 0
    if (count >= this.#perOwnerMax) return null
    const ticket: Ticket<Owner> = {
      id: randomBytes(TICKET_ID_BYTES).toString('hex'),
      secret: randomBytes(TICKET_SECRET_BYTES),
      owner,
      protocol,
      expiresMs: nowMs + TICKET_LIFE_MS,
    }
    this.#tickets.set(ticket.id, ticket)
    this.#counts.set(owner, count + 1)
    return ticket
  }

  /**
   * Finds the ticket that a handshake names. This does not use it up, since an id proves nothing.
   */
  find(id: string, nowMs: number): Ticket<Owner> | null {
    const ticket = this.#tickets.get(id)
    return ticket === undefined || ticket.expiresMs <= nowMs ? null : ticket
  }

  /** Uses up a ticket. False when it was used before, has expired, or its owner is gone. */
  use(ticket: Ticket<Owner>, nowMs: number): boolean {
    if (this.find(ticket.id, nowMs) !== ticket) return false
    this.#delete(ticket)
    return true
  }

  forget(owner: Owner): void {
    for (const ticket of this.#tickets.values()) if (ticket.owner === owner) this.#delete(ticket)
  }

  /** Tickets expire in the order in which they were issued. */
  #expire(nowMs: number): void {
    for (const ticket of this.#tickets.values()) {
      if (ticket.expiresMs > nowMs) return
      this.#delete(ticket)
    }
  }

  #delete(ticket: Ticket<Owner>): void {
    this.#tickets.delete(ticket.id)
    const count = (this.#counts.get(ticket.owner) ?? 1) - 1
    if (count > 0) this.#counts.set(ticket.owner, count)
    else this.#counts.delete(ticket.owner)
  }
}
