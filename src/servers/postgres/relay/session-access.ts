/**
 * Finds the access that a client's messages need: `write` for the primary, `read` for any copy. The
 * server is then chosen by queries/placement. Where one server serves all, and the user may write,
 * no statement is classified.
 */
import type { ClientRights } from '../../../query-protocol/core/client-rights.ts'
import type { Access } from '../../../engines/engine.ts'
import type { StatementKind } from '../../../engines/postgres/statements/statement-kinds.ts'
import type { LinkRequest, LinkSource } from './link-source.ts'
import { leavesBatchOpen, type MessageTexts } from './client-batches.ts'
import type { Kinds } from './statement-access.ts'

/** With Citus, `write` is the coordinator, and `read` and `member` are any of its servers. */
export type Need = Access | 'member' | NonNullable<LinkRequest['about']>

export interface SessionAccessDeps {
  readonly source: Pick<
    LinkSource,
    | 'isSplit'
    | 'expectsPrimary'
    | 'statements'
    | 'consistency'
    | 'workers'
    | 'isAtWorker'
    | 'refusalOf'
  >
  readonly rights: ClientRights | null
  /** Returns the SQL that the messages run; a simple query may have several statements. */
  readonly textsOf: (messages: Buffer) => MessageTexts
}

export class SessionAccess {
  readonly #deps: SessionAccessDeps
  readonly #isLimited: boolean
  /** The access that the current connection was taken for. */
  current: Need = 'read'
  /** Set once replicas have proved unable to serve this session's transactions. */
  staysAtPrimary = false
  #hasOwnPath = false

  constructor(deps: SessionAccessDeps) {
    this.#deps = deps
    this.#isLimited = deps.rights?.writes === false
  }

  /**
   * Whether the messages fit the current connection, as far as that is known without waiting.
   * `isIdle` means that they begin a transaction.
   */
  fits(messages: Buffer, isIdle: boolean): boolean {
    if (this.#isLimited) return false
    const { source } = this.#deps
    // A worker refuses nothing, so its statements are judged even after a split has ended.
    const takesAll = !source.isSplit() && source.isAtWorker !== true
    if (takesAll || (!isIdle && this.current === 'write')) return true
    if (source.consistency?.isConfirmed() === false) return false
    const kinds = source.statements.valid(this.#deps.textsOf(messages).named)
    const workers = source.workers?.() ?? null
    if (workers !== null) {
      if (!isIdle && source.isAtWorker !== true) return true
      const fit = kinds === null ? null : workers.known(kinds)
      return fit === true && this.#needInCluster(messages, true, isIdle) === this.current
    }
    return (
      kinds !== null &&
      (isIdle ? this.#needOf(messages, kinds) : this.#needInBlock(messages, kinds)) === this.current
    )
  }

  /** A `search_path` of the session may lead to tables that only the Citus coordinator has. */
  get needsCoordinator(): boolean {
    return this.#hasOwnPath && (this.#deps.source.workers?.() ?? null) !== null
  }

  /** Takes the settings of the startup packet, and those that a server reports later. */
  handleSettings(settings: ReadonlyMap<string, string>): void {
    for (const name of settings.keys()) this.#hasOwnPath ||= name.toLowerCase() === 'search_path'
  }

  /** `isRefused` means that a replica has refused the messages. */
  async find(messages: Buffer, isIdle: boolean, isRefused = false): Promise<Need> {
    const { source, textsOf } = this.#deps
    if (isRefused) return 'write'
    if (!isIdle && this.current === 'write') return 'write'
    const workers = source.workers?.() ?? null
    if (workers !== null) {
      if (!isIdle && source.isAtWorker !== true) return this.current
      if (isIdle && !source.isSplit()) return 'write'
      const kinds = await source.statements.find(textsOf(messages).named)
      const fit = kinds !== null && (await workers.fit(kinds)) === true
      return this.#needInCluster(messages, fit, isIdle)
    }
    if (isIdle && !source.isSplit()) return this.#isLimited ? 'read' : 'write'
    // The statements of a block on a replica decide whether it can move to the primary.
    const kinds = await source.statements.find(textsOf(messages).named)
    return isIdle ? this.#needOf(messages, kinds) : this.#needInBlock(messages, kinds)
  }

  #needInCluster(messages: Buffer, fitsWorker: boolean, isIdle: boolean): Need {
    if (!fitsWorker || leavesBatchOpen(messages) || (isIdle && this.staysAtPrimary)) return 'write'
    if (!isIdle) return this.current
    if (this.#hasOwnPath) return 'write'
    const mayWrite = !this.#isLimited && (this.#deps.source.refusalOf?.('write') ?? null) === null
    return mayWrite ? 'member' : 'read'
  }

  /**
   * A read-only block asks for the primary where a replica would give another answer. A statement
   * that may write stays: most volatile functions only read, and a replica refuses the others.
   */
  #needInBlock(messages: Buffer, kinds: Kinds): Need {
    const expectsPrimary = this.#deps.source.expectsPrimary?.() === true
    const differs = ({ server, effect, isGrantedByReplica }: StatementKind): boolean =>
      isGrantedByReplica === true ||
      (server === 'primary' && effect !== 'write') ||
      (expectsPrimary && server !== 'any')
    const needsPrimary =
      kinds?.some(differs) === true || (!this.#isLimited && leavesBatchOpen(messages))
    return needsPrimary ? 'write' : this.current
  }

  #needOf(messages: Buffer, kinds: Kinds): Need {
    // A read-only user writes nothing, whatever the kind of transaction or the error in the text.
    const relevant = this.#isLimited ? (kinds ?? []).filter(({ step }) => step === null) : kinds
    const needsPrimary =
      relevant === null ||
      relevant.some(({ server }) => server === 'primary') ||
      this.staysAtPrimary ||
      (!this.#isLimited && leavesBatchOpen(messages))
    if (needsPrimary) return 'write'
    if (!relevant.some(({ server }) => server === 'own')) return 'read'
    return relevant.every(({ step, effect }) => step === null && effect === 'setting')
      ? 'server'
      : 'server-and-data'
  }
}
