/**
 * Runs PostgreSQL's parser (libpg-query, WebAssembly) in a worker thread. A deeply nested statement
 * overflows the parser's stack and leaks part of it; after about 25 overflows every parse fails. So
 * the thread is replaced after an overflow. It also keeps slow parses off the event loop.
 */
import { Worker } from 'node:worker_threads'
import { reenterWorkingDirectory } from '../../../base/process/working-directory.ts'
import { keptPath } from '../../../base/builds/kept-build.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import { locationAt } from '../error-fields.ts'
import type { ParserAnswer, ParserReply, ParserRequest } from './parser-worker.ts'
import type { StatementFacts } from './statement-facts.ts'
import type { StatementKind } from './statement-kinds.ts'
import { factsOfUnparsed } from './unparsed-statement.ts'
import { closedError } from '../../engine-errors.ts'
import { retryLimitMs, setWatchdog } from '../../../base/process/watchdog.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'

const WAITING_MAX = 1024
/** Timeout for the worker's next reply, without waits for a CPU. */
const ANSWER_TIMEOUT_MS = 10_000

/** Enough for about 6,000 operators in a row. */
const STACK_MB = 1

interface Waiter {
  readonly request: ParserRequest
  readonly resolve: (answer: ParserAnswer) => void
  readonly reject: (error: MeshError) => void
}

export class StatementParser {
  readonly #clock: Clock
  #worker: Worker | null = null
  readonly #waiting = new Map<number, Waiter>()
  #nextId = 1
  #watchdog: Timer | null = null
  /** Timeouts since the last reply. */
  #timeouts = 0
  #closed = false
  /** Threads that had to be replaced. */
  replaced = 0

  constructor(clock: Clock = systemClock) {
    this.#clock = clock
  }

  get waiting(): number {
    return this.#waiting.size
  }

  /**
   * @throws MeshError ERR_SQL as `factsOfUnparsed` decides, ERR_QUERY_TOO_LARGE, ERR_OVERLOADED,
   * ERR_QUERY_TIMEOUT
   */
  async parse(sql: string): Promise<StatementFacts> {
    // The parser refuses an empty text in another way than one of comments alone.
    const answer = await this.#ask(sql === '' ? ' ' : sql, 'facts')
    if (answer.kind === 'facts') return answer.facts
    // No server takes `?` for a placeholder, and the refusal explains that.
    const isForServer = answer.kind === 'refused' && !failsAtPlaceholder(sql, answer.position)
    const facts = isForServer ? factsOfUnparsed(sql) : null
    if (facts !== null) return facts
    throw refusal(sql, answer)
  }

  /** The kind of each statement of a text. @throws MeshError as `parse` */
  async kinds(sql: string): Promise<readonly StatementKind[]> {
    const answer = await this.#ask(sql === '' ? ' ' : sql, 'kinds')
    if (answer.kind === 'kinds') return answer.kinds
    throw refusal(sql, answer)
  }

  /**
   * The syntax tree of libpg-query, whose positions count bytes.
   * @throws MeshError as `parse`
   */
  async tree(sql: string): Promise<unknown> {
    const answer = await this.#ask(sql === '' ? ' ' : sql, 'tree')
    if (answer.kind === 'tree') return JSON.parse(answer.json)
    throw refusal(sql, answer)
  }

  #ask(sql: string, wants: ParserRequest['wants']): Promise<ParserAnswer> {
    if (this.#closed) throw closedError()
    if (this.#waiting.size >= WAITING_MAX)
      throw notStarted('ERR_OVERLOADED', `${this.#waiting.size} statements wait for the parser.`)
    return new Promise((resolve, reject) => {
      const request: ParserRequest = { id: this.#nextId++, sql, wants }
      this.#start().postMessage(request)
      this.#waiting.set(request.id, { request, resolve, reject })
      if (this.#watchdog === null) this.#watchOldest()
    })
  }

  /** Limits the time for the statement that the thread parses now. */
  #watchOldest(): void {
    this.#watchdog?.cancel()
    this.#watchdog = null
    const [oldest] = this.#waiting.values()
    if (oldest === undefined) return
    const limitMs = retryLimitMs(ANSWER_TIMEOUT_MS, this.#timeouts)
    this.#watchdog = setWatchdog({ clock: this.#clock, limitMs }, () => {
      this.#timeouts++
      this.#waiting.delete(oldest.request.id)
      oldest.reject(timedOut(limitMs))
      this.#replace()
    })
  }

  #start(): Worker {
    if (this.#worker !== null) return this.#worker
    const problem = reenterWorkingDirectory()
    const worker = new Worker(
      keptPath(
        new URL(
          import.meta.url.endsWith('.ts') ? './parser-worker.ts' : './parser-worker.js',
          import.meta.url,
        ),
      ),
      { name: 'postgres-parser', resourceLimits: { stackSizeMb: STACK_MB } },
    )
    this.#worker = worker
    worker.unref()
    worker.on('message', ({ id, answer }: ParserReply) => {
      if (this.#worker !== worker) return
      const waiter = this.#waiting.get(id)
      this.#waiting.delete(id)
      this.#timeouts = 0
      waiter?.resolve(answer)
      if (answer.kind === 'broken') this.#replace()
      else this.#watchOldest()
    })
    worker.on('error', (error: Error) => {
      if (this.#worker !== worker) return
      this.replaced++
      this.#end(
        new MeshError('ERR_INTERNAL', `PostgreSQL's parser failed: ${problem ?? error.message}`, {
          ...(problem === null ? {} : { nextStep: 'Create that folder again.' }),
          details: { started: 'no' },
          cause: error,
        }),
      )
    })
    return worker
  }

  /** Ends the thread, and gives the statements that wait for it to a new one. */
  #replace(): void {
    this.replaced++
    background(this.#worker?.terminate())
    this.#worker = null
    this.#watchOldest()
    for (const { request } of this.#waiting.values()) this.#start().postMessage(request)
  }

  /** Ends the thread, and rejects the statements that wait for it. */
  #end(error: MeshError): void {
    background(this.#worker?.terminate())
    this.#worker = null
    for (const waiter of this.#waiting.values()) waiter.reject(error)
    this.#waiting.clear()
    this.#watchOldest()
  }

  close(): void {
    this.#closed = true
    this.#end(closedError())
  }
}

/** The parser reads `?` as an operator, and so may fail only at the next token. */
function failsAtPlaceholder(sql: string, position: number | null): boolean {
  return (
    position !== null && (sql[position] === '?' || sql.slice(0, position).trimEnd().endsWith('?'))
  )
}

function refusal(sql: string, answer: ParserAnswer): MeshError {
  if (answer.kind === 'too-long')
    return new MeshError(
      'ERR_QUERY_TOO_LARGE',
      `the statement has ${answer.characters} characters without its data; at most ${answer.charactersMax} are taken`,
      { details: { started: 'no' }, nextStep: 'Split it, or put a part of it into a view.' },
    )
  if (answer.kind !== 'refused') return tooDeep()
  return new MeshError('ERR_SQL', answer.message, {
    details: {
      kind: '42601',
      started: 'no',
      ...(answer.position === null ? {} : locationAt(sql, answer.position)),
    },
    ...(sql.includes('?')
      ? {
          nextStep:
            'Correct the statement. PostgreSQL’s placeholders are $1, $2, …: it has no ? for them.',
        }
      : {}),
  })
}

function timedOut(limitMs: number): MeshError {
  return new MeshError(
    'ERR_QUERY_TIMEOUT',
    `parsing the statement timed out after ${limitMs / 1000} s`,
    {
      details: { started: 'no' },
      nextStep: 'Send it again: it has not started. Check the load of this host.',
    },
  )
}

function tooDeep(): MeshError {
  return new MeshError(
    'ERR_QUERY_TOO_LARGE',
    'the statement is nested too deep, or too long to be parsed',
    { details: { started: 'no' }, nextStep: 'Write it flatter, or pass values as parameters.' },
  )
}
