/** Messages of a client that are placed together, with all that the relay knows about them. */
import type { SettingValues } from '../postgres-protocol/settings/session-settings.ts'
import type { SettingError } from '../postgres-protocol/settings/setting-error.ts'
import type { RouteHints } from '../sql/hints.ts'
import { firstBatch, textsIn, type MessageTexts } from './client-batches.ts'
import type { SignalCall } from './signal-calls.ts'
import type { Kinds, StatementAccess } from './statement-access.ts'

/** The routing hints of statements, from the session's settings and their own comments. */
export interface Wishes {
  readonly hints: Partial<RouteHints>
  /** Whether each transaction is routed anew, and its route reported. */
  readonly isExplaining: boolean
  /** The value of `reedbase.after`; absent if it is empty. */
  readonly after?: string
}

export function withAfter({ hints, isExplaining }: Wishes, after: string): Wishes {
  return after === '' ? { hints, isExplaining } : { hints, isExplaining, after }
}

/** The parts of a request that the node handles itself, and not the server. */
export interface Terms {
  readonly wishes: Wishes
  /** The `reedbase.…` settings once the request has run, if it changes any. */
  readonly settings?: SettingValues | undefined
  /** Whether it sets `reedbase.after` itself, be it to the value that is in force. */
  readonly setsAfter?: boolean | undefined
  /** Texts to run in place of prepared ones, in the order in which those are bound. */
  readonly standIns?: ReadonlyArray<readonly [prepared: string, sql: string]> | undefined
  /** A call that the node has yet to carry out. */
  readonly signal?: SignalCall | 'show-position' | undefined
  /** An error of the node's own, with which the request fails. */
  readonly refusal?: SettingError | undefined
}

export interface Lookups {
  /** Returns the SQL of a statement that the client has prepared. */
  readonly textOf: (name: string) => string | undefined
  readonly statements: Pick<StatementAccess, 'known'>
}

/** A request keeps its kinds, because the shared cache may drop them while it runs. */
interface Classes {
  readonly kinds: Kinds
  readonly byText: ReadonlyMap<string, Kinds>
}

export class Request {
  readonly messages: Buffer
  readonly terms: Terms
  readonly #lookups: Lookups
  readonly #classes: Classes | undefined
  #texts: MessageTexts | undefined

  constructor(messages: Buffer, terms: Terms, lookups: Lookups, classes?: Classes) {
    this.messages = messages
    this.terms = terms
    this.#lookups = lookups
    this.#classes = classes
  }

  /** Read on first use: where one server takes everything, nobody asks. */
  get texts(): MessageTexts {
    return (this.#texts ??= textsIn(this.messages, this.#lookups.textOf))
  }

  /** The statements that it names; null unless it has been classified. */
  get kinds(): Kinds {
    return this.#classes?.kinds ?? null
  }

  /** The statements that it names; null if one is unknown, and so would pass for an empty one. */
  get wholeKinds(): Kinds {
    const { named, bindsUnknown } = this.texts
    return bindsUnknown === true ? null : this.kindsOf(named)
  }

  /** The statements that it runs, in order. */
  get runKinds(): Kinds {
    return this.kindsOf(this.texts.run)
  }

  kindsOf(texts: readonly string[] | null): Kinds {
    const { statements } = this.#lookups
    const all = texts?.map((sql) => this.#classes?.byText.get(sql) ?? statements.known([sql]))
    if (all?.length === 1) return all[0] as Kinds
    return all?.every((kinds) => kinds !== null) === true ? all.flat() : null
  }

  get firstBatch(): Request {
    return this.withMessages(firstBatch(this.messages))
  }

  withMessages(messages: Buffer, terms = this.terms): Request {
    if (messages === this.messages && terms === this.terms) return this
    return new Request(messages, terms, this.#lookups, this.#classes)
  }

  withKinds(found: Kinds): Request {
    const { texts } = this
    const byText = new Map<string, Kinds>()
    let kinds = found
    for (const sql of texts.named ?? []) {
      const known = texts.named?.length === 1 ? found : this.#lookups.statements.known([sql])
      byText.set(sql, known)
      if (known === null) kinds = null
    }
    const request = new Request(this.messages, this.terms, this.#lookups, { kinds, byText })
    request.#texts = texts
    return request
  }
}

/** Returns one request for several that were sent one after the other. */
export function joined(requests: readonly Request[]): Request {
  const last = requests.at(-1) as Request
  return last.withMessages(Buffer.concat(requests.map(({ messages }) => messages)), {
    wishes: last.terms.wishes,
    settings: requests.findLast(({ terms }) => terms.settings)?.terms.settings,
    standIns: requests.flatMap(({ terms }) => terms.standIns ?? []),
  })
}
