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

/** Lets a query of `pg` send and take the data of COPY. */
interface CopyQuery {
  handleCopyInResponse(to: { sendCopyFromChunk(data: Buffer): void; endCopyFrom(): void }): void
  handleCopyData(message: { chunk: Buffer }): void
}

export class Session {
  /** The message with which the server ends the connection. */
  readonly farewell: Promise<string>
  readonly #client: pg.Client
  #warnings: string[] = []
  #isInTransaction = false

  private constructor(client: pg.Client) {
    this.#client = client
    this.farewell = new Promise((resolve) => client.on('error', ({ message }) => resolve(message)))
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

  /** Returns the answer to the last statement of `text`. COPY has its data in the next lines. */
  async ask(text: string): Promise<Answer> {
    this.#warnings = []
    try {
      if (/^COPY .*STD(?:IN|OUT).*\n/.test(text)) return await this.#copy(text)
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

  #copy(text: string): Promise<Result> {
    const [sql = '', ...data] = text.split('\n')
    const rows: Row[] = []
    const columns = [{ name: 'line', typeId: pg.types.builtins.TEXT }]
    const copy: CopyQuery = {
      handleCopyInResponse: (connection) => {
        connection.sendCopyFromChunk(Buffer.from(data.join('\n')))
        connection.endCopyFrom()
      },
      handleCopyData: ({ chunk }) => void rows.push([chunk.toString()]),
    }
    return new Promise((resolve, reject) => {
      this.#client
        .query(Object.assign(new pg.Query(sql), copy))
        .on('error', reject)
        .on('end', ({ rowCount }) => resolve({ columns, rows, count: rowCount, warnings: [] }))
    })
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
