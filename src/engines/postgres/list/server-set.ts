/** Keeps one member, such as an engine or a watch, for each server of a list that may change. */
import { Semaphore } from '../../../base/semaphore.ts'
import { pause, type Clock, type Timer } from '../../../base/time/clock.ts'
import { background } from '../../../base/background.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'

const DRAIN_POLL_MS = 100
/** Interval for asking which servers the names stand for. */
const RESOLVE_MS = 5_000

export interface ServerMember {
  /** True while the server is off the list, and finishes its work. */
  isLeaving?: boolean
  /** Closes the connections that nobody needs. Returns whether none is left. */
  drain?(): boolean
  close(): Promise<void>
}

export interface ServerSetDeps<Member> {
  /** Returns a target for each server, by its address. */
  readonly resolve: (target: ConnectionTarget) => Promise<ReadonlyMap<string, ConnectionTarget>>
  readonly open: (target: ConnectionTarget) => Promise<Member>
  /** The longest time for a removed server to finish its work. */
  readonly drainMs: number
  readonly onChange?: () => void
  readonly onClosed?: (address: string, wasIdle: boolean) => void
  readonly clock: Clock
}

export class ServerSet<Member extends ServerMember> {
  readonly #deps: ServerSetDeps<Member>
  /** Each caller waits for its change before it asks for another. */
  readonly #changes = new Semaphore({ slots: 1, waitingMax: Infinity })
  readonly #leaving = new Map<string, { readonly member: Member }>()
  #members: ReadonlyMap<string, Member> = new Map()
  #isClosed = false
  #target: ConnectionTarget | undefined
  #timer: Timer | undefined

  constructor(deps: ServerSetDeps<Member>) {
    this.#deps = deps
  }

  /** The members by address, in the order of the URL. Each change makes a new map. */
  get members(): ReadonlyMap<string, Member> {
    return this.#members
  }

  leavingAt(address: string): Member | undefined {
    return this.#leaving.get(address)?.member
  }

  /** Opens the new servers, and then begins to drain those that the target lacks. */
  change(target: ConnectionTarget): Promise<void> {
    this.#target = target
    return this.#changes
      .run(() => this.#change(target))
      .finally(() => {
        this.#timer?.cancel()
        if (this.#isClosed || this.#members.size === 0) return
        this.#timer = this.#deps.clock.setTimer(RESOLVE_MS, () =>
          background(this.change(this.#target ?? target)),
        )
      })
  }

  async #change(target: ConnectionTarget): Promise<void> {
    const { resolve, open, onChange } = this.#deps
    const wanted = await resolve(target)
    const before = this.#members
    if (this.#isClosed || [...wanted.keys()].join() === [...before.keys()].join()) return
    const opening = [...wanted].map(async ([address, one]) => {
      const known = before.get(address) ?? this.leavingAt(address)
      if (this.#leaving.delete(address) && known !== undefined) known.isLeaving = false
      return [address, known ?? (await open(one))] as const
    })
    this.#members = new Map(await Promise.all(opening))
    if (this.#isClosed) return await this.close()
    for (const [address, member] of before)
      if (!wanted.has(address)) background(this.#drain(address, member))
    onChange?.()
  }

  async #drain(address: string, member: Member): Promise<void> {
    const { clock, drainMs, onClosed } = this.#deps
    const leaving = { member }
    const untilMs = clock.nowMs() + drainMs
    this.#leaving.set(address, leaving)
    member.isLeaving = true
    member.drain?.()
    let isIdle: boolean
    // Even an idle server waits once, for work that was routed to it a moment ago.
    do {
      await pause(clock, DRAIN_POLL_MS)
      if (this.#leaving.get(address) !== leaving) return
      isIdle = member.drain?.() ?? true
    } while (!isIdle && clock.nowMs() < untilMs)
    this.#leaving.delete(address)
    await member.close()
    onClosed?.(address, isIdle)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    const leaving = [...this.#leaving.values()].map(({ member }) => member)
    this.#leaving.clear()
    await Promise.all([...this.#members.values(), ...leaving].map((member) => member.close()))
  }
}
