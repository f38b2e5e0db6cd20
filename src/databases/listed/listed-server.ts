/**
 * A PostgreSQL server to which this node connects itself, because a URL with `servers=all` lists
 * it. Routing treats it like the copy at a peer, with its address in place of a PeerId. It is not
 * announced, and no address is ever learned from a peer.
 */
import pg from 'pg'
import { codeOf } from '../../engines/postgres/error-fields.ts'
import { notStarted } from '../../base/errors.ts'
import { waitAtMost, type Clock } from '../../base/time/clock.ts'
import type { AskedPosition } from '../../engines/engine.ts'
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { RemoteCopy } from '../copies/remote-copies.ts'
import { LocalCopy } from '../local/local-copy.ts'
import type { ListedState } from '../writer/core/listed-evidence.ts'

/** Timeout for a server that neither confirms nor denies a position. */
const ANSWER_MS = 1_000

export class ListedServer extends LocalCopy<PostgresEngine> {
  /** `host:port`, as the operator wrote it. */
  readonly address: string
  readonly #clock: Clock

  constructor(address: string, engine: PostgresEngine, clock: Clock) {
    super(engine)
    this.address = address
    this.#clock = clock
  }

  get state(): ListedState {
    const { failover, watch } = this.engine
    return {
      peerId: this.address,
      server: failover.report(),
      isStopped: watch.state.isStopped === true,
      wal: watch.wal,
    }
  }

  /** Whether the server or its host has refused the node's last login, and so can be reached. */
  get isRefusing(): boolean {
    const { state, cause } = this.engine.watch
    return !state.ready && (cause instanceof pg.DatabaseError || codeOf(cause) === 'ECONNREFUSED')
  }

  override get roundTripMs(): number | null {
    return this.engine.roundTripMs
  }

  override async reaches(position: string): Promise<boolean | null> {
    let hasReached: boolean | null = false
    const answered = super.reaches(position).then((has) => (hasReached = has))
    await waitAtMost(this.#clock, ANSWER_MS, answered)
    return hasReached
  }

  /** Returns the round trip, once the server has answered. @throws MeshError ERR_NOT_SERVING */
  async ping(): Promise<number> {
    if (await this.engine.ping()) return this.engine.roundTripMs ?? 0
    throw notStarted('ERR_NOT_SERVING', `the server ${this.address} does not answer`)
  }

  /** Asks how far the server has written its log. Null unless it answers as a primary. */
  async askPosition(): Promise<AskedPosition | null> {
    const askedMs = this.#clock.nowMs()
    const position = await this.engine.failover.position()
    return position === null ? null : { position, ageMs: this.#clock.nowMs() - askedMs }
  }

  /** Whether a peer's copy is this very server. No two servers start in the same microsecond. */
  isSameAs({ offer }: RemoteCopy): boolean {
    const own = this.engine.failover.report()
    const other = offer.server?.report
    return own !== null && own.system === other?.system && own.startedUs === other.startedUs
  }

  /** Finds the living peer beside this server, whose gossip has the load of the server's host. */
  peerAmong(copies: readonly RemoteCopy[]): RemoteCopy | undefined {
    return copies.find((copy) => isActive(copy) && this.isSameAs(copy))
  }
}
