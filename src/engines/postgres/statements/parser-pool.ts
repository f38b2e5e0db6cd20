/**
 * Parser threads for several databases. Databases share a thread while it is free, so one thread is
 * usually enough, and none queues behind the statements of another.
 */
import { StatementParser } from './statement-parser.ts'

/** Bounds the memory. Further databases that parse at once join the shortest queue. */
const THREADS_MAX = 4

export class ParserPool {
  /** A parser starts its thread at its first statement. */
  readonly #lanes = Array.from({ length: THREADS_MAX }, () => ({
    parser: new StatementParser(),
    database: '',
  }))

  /** See `StatementParser.tree`. */
  tree(database: string, sql: string): Promise<unknown> {
    const lane =
      this.#lanes.find((each) => each.database === database) ??
      this.#lanes.reduce((best, each) => (each.parser.waiting < best.parser.waiting ? each : best))
    if (lane.parser.waiting === 0) lane.database = database
    return lane.parser.tree(sql)
  }

  close(): void {
    for (const { parser } of this.#lanes) parser.close()
  }
}
