/** Combines the role that a server claims with the one that the mesh gives it. */
import { background } from '../../base/background.ts'
import type { ServerReport } from '../../mesh/membership/core/types.ts'
import type {
  AskedPosition,
  DatabaseRole,
  FailoverServer,
  PrimaryState,
  UnlessSilent,
} from '../engine.ts'
import { HistoryCheck } from './history-check.ts'
import type { ServerWatch } from './server-watch.ts'

export class PostgresFailover implements FailoverServer {
  readonly #watch: () => ServerWatch
  readonly #handleReplaced: () => void
  #primary: PrimaryState = { refusal: null, inUse: null, isUp: true }
  #askPosition: (peerId?: string) => Promise<AskedPosition | null> = () => Promise.resolve(null)
  unlessSilent: UnlessSilent = (ask) => ask()
  hasWriter: () => boolean = () => true
  isPrimarySilent: () => boolean = () => false
  readonly history = new HistoryCheck({
    watch: () => this.#watch(),
    writers: () => this.#primary.writers ?? [],
    askPosition: (peerId) => this.#askPosition(peerId),
  })

  /** `handleReplaced` is called when the mesh stops using this server as its primary. */
  constructor(watch: () => ServerWatch, handleReplaced: () => void) {
    this.#handleReplaced = handleReplaced
    this.#watch = watch
  }

  /** The effective role: a primary that has been replaced counts as `replica`. */
  get role(): DatabaseRole {
    return this.#primary.refusal === null ? this.#watch().state.role : 'replica'
  }

  /** Whether the mesh uses another primary, whose writes this server misses. */
  get isReplaced(): boolean {
    return this.#watch().state.role === 'primary' && this.#primary.refusal !== null
  }

  /** Null while unknown, and for a primary that another one has replaced. */
  get lagMs(): number | null {
    return this.isReplaced || this.history.isAstray ? null : this.#watch().lagMs()
  }

  /** The timeline of the primary in use; null while unknown. */
  get inUse(): PrimaryState['inUse'] {
    return this.#primary.inUse
  }

  get hasEquals(): boolean {
    return this.#primary.hasEquals === true
  }

  get isPrimaryMissing(): boolean {
    return !this.#primary.isUp
  }

  report(): ServerReport | null {
    return this.#watch().state.report
  }

  isOrphaned(): boolean {
    return this.isReplaced || this.#watch().state.isOrphaned
  }

  mayCancelReads(): boolean {
    // A server without positions may not report its settings, and none would move reads there.
    return this.#watch().state.allowsLongReads === false && this.report() !== null
  }

  stalenessMs(): number | null {
    return this.isReplaced || this.history.isAstray ? null : this.#watch().stalenessMs()
  }

  position(): Promise<string | null> {
    return this.#watch().position()
  }

  followWriter(hasWriter: () => boolean): void {
    this.hasWriter = hasWriter
  }

  followPrimarySilence(isSilent: () => boolean): void {
    this.isPrimarySilent = isSilent
  }

  followSilence(unlessSilent: UnlessSilent): void {
    this.unlessSilent = unlessSilent
  }

  handlePrimary(state: PrimaryState): void {
    const wasUp = this.#primary.isUp
    const wasReplaced = this.isReplaced
    this.#primary = state
    if (this.isReplaced && !wasReplaced) this.#handleReplaced()
    // This replica may be promoted now, so poll at once.
    if (wasUp && !state.isUp && this.#watch().state.role === 'replica')
      background(this.#watch().poll())
  }

  followPosition(ask: (peerId?: string) => Promise<AskedPosition | null>): void {
    this.#askPosition = ask
  }

  askPosition(): Promise<AskedPosition | null> {
    return this.#askPosition()
  }
}
