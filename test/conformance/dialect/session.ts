/** A connection to PostgreSQL or to the port, which returns values as the server wrote them. */
import pg from 'pg'

export type Row = ReadonlyArray<string | null>

export interface Result {
  readonly columns: ReadonlyArray<{
    readonly name: string
    readonly typeId: number
    readonly modifier?: number
  }>
  readonly rows: readonly Row[]
  /** The count in the command tag. */
  readonly count: number | null
  readonly warnings: readonly string[]
  readonly code?: undefined
}

export interface Failure {
  /** The SQLSTATE. */
  readonly code: string
  readonly message: string
}

export type Answer = Result | Failure

const AS_TEXT = { getTypeParser: () => (text: string) => text } as pg.CustomTypesConfig
/** A statement that begins with this is sent with a parameter in place of each string. */
export const BOUND = '/* bound */ '
const SETTINGS = "SET TIME ZONE 'UTC'; SET statement_timeout = '20s'"

function withParameters(sql: string): { text: string; values?: string[] } {
  if (!sql.startsWith(BOUND)) return { text: sql }
  const values: string[] = []
  const text = sql.replaceAll(
    /'((?:[^']|'')*)'/g,
    (_, value: string) => `$${values.push(value.replaceAll("''", "'"))}`,
  )
  return { text, values }
}

export class Session {
  readonly #client: pg.Client
  #warnings: string[] = []
  #isInTransaction = false

  private constructor(client: pg.Client) {
    this.#client = client
    client.on('error', () => undefined) // The query reports it.
    client.on('notice', ({ severity, message }) => {
      if (severity === 'WARNING') this.#warnings.push(message ?? '')
    })
    client.connection.on('readyForQuery', ({ status }: { status: string }) => {
      this.#isInTransaction = status !== 'I'
    })
  }

  static async open(url: string): Promise<Session> {
    const session = new Session(new pg.Client({ connectionString: url, types: AS_TEXT }))
    await session.#client.connect()
    await session.require(SETTINGS)
    return session
  }

  get isInTransaction(): boolean {
    return this.#isInTransaction
  }

  /** Returns the answer to the last statement of `text`. */
  async ask(text: string): Promise<Answer> {
    this.#warnings = []
    try {
      const results = await this.#client.query<Array<string | null>>({
        ...withParameters(text),
        rowMode: 'array',
      })
      const { fields, rows, rowCount } = [results].flat().at(-1) ?? results
      const columns = fields.map(({ name, dataTypeID, dataTypeModifier }) => ({
        name,
        typeId: dataTypeID,
        modifier: dataTypeModifier,
      }))
      return { columns, rows, count: rowCount, warnings: this.#warnings }
    } catch (error) {
      if (!(error instanceof pg.DatabaseError)) throw new Error(text, { cause: error })
      return { code: error.code ?? '', message: error.message }
    }
  }

  /** Like `ask`, for a statement that must succeed. */
  async require(text: string): Promise<Result> {
    const answer = await this.ask(text)
    if (answer.code !== undefined) throw new Error(`${answer.code} ${answer.message}: ${text}`)
    return answer
  }

  close(): Promise<void> {
    return this.#client.end()
  }
}
