/**
 * The statements that the reader ran, in the browser's storage. Only what the node itself keeps as
 * text is stored: with `queryLog` redacted or off, statements are private, and stay in memory.
 */

export interface Statement {
  readonly database: string
  readonly sql: string
}

export const STATEMENTS_MAX = 50
const CHARACTERS_MAX = 10_000
const storageKey = 'reedbase.statements'
/** The page has no lexer, so every statement that mentions a secret stays in memory. */
const mentionsSecret =
  /passw|passphrase|pwd|secret|token|credential|identified|authorization|crypt|hmac|[_.]key\b|sig(?:nature)?=|:\/\/[^/\s]*:/i

export class StatementHistory {
  readonly #storage: Pick<Storage, 'getItem' | 'setItem' | 'removeItem'> | null
  #isPrivate = false
  /** Latest first. */
  #statements: readonly Statement[]

  /** `storage`: null where the browser allows none. */
  constructor(storage: Pick<Storage, 'getItem' | 'setItem' | 'removeItem'> | null) {
    this.#storage = storage
    this.#statements = readStatements(storage?.getItem(storageKey) ?? null)
  }

  get statements(): readonly Statement[] {
    return this.#statements
  }

  /** True if the statements are lost with the page. */
  get isInMemory(): boolean {
    return this.#isPrivate || this.#storage === null
  }

  add({ database, sql }: Statement): void {
    const others = this.#statements.filter(
      (other) => other.sql !== sql || other.database !== database,
    )
    if (sql.length <= CHARACTERS_MAX)
      this.#statements = [{ database, sql }, ...others].slice(0, STATEMENTS_MAX)
    this.#store()
  }

  /** Follows the node's setting, which shows in the queries that it reports. */
  setPrivate(isPrivate: boolean): void {
    if (isPrivate === this.#isPrivate) return
    this.#isPrivate = isPrivate
    this.#store()
  }

  clear(): void {
    this.#statements = []
    this.#store()
  }

  #store(): void {
    const stored = this.#statements.filter(({ sql }) => !mentionsSecret.test(sql))
    try {
      if (this.#isPrivate || stored.length === 0) this.#storage?.removeItem(storageKey)
      else this.#storage?.setItem(storageKey, JSON.stringify(stored))
    } catch {
      // A full storage keeps what it has; the statements of this page stay in memory.
    }
  }
}

/** Validates the stored text, which users or other versions of the page may have written. */
function readStatements(text: string | null): Statement[] {
  let stored: unknown
  try {
    stored = JSON.parse(text ?? '[]')
  } catch {
    return []
  }
  return (Array.isArray(stored) ? stored : [])
    .filter(
      (one: Partial<Statement> | null): one is Statement =>
        typeof one?.sql === 'string' && typeof one.database === 'string',
    )
    .slice(0, STATEMENTS_MAX)
}
