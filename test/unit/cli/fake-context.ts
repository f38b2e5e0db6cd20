/**
 * A fake process that scripts a command's input and answers, and records its output. It uses no
 * sockets, files or real time.
 */
import { openSync } from 'node:fs'
import { devNull } from 'node:os'
import { resolve } from 'node:path'
import type {
  ConnectOptions,
  QueryOptions,
  QueryResult,
  TransactionOptions,
} from '../../../src/client/types.ts'
import {
  type CliContext,
  type ControlCalls,
  type LazyModules,
  type StopSignal,
  type TextOutput,
  OutputClosed,
} from '../../../src/cli/context.ts'
import type { ClientMessages } from '../../../src/mesh/messages/types.ts'
import { run } from '../../../src/cli/program.ts'
import { MeshError } from '../../../src/base/errors.ts'
import type { QueryTrailer, RouteReport } from '../../../src/query-protocol/wire/types.ts'
import type { ControlRequest } from '../../support/control-requests.ts'
import type { ResultColumn, ResultValue } from '../../../src/query-protocol/results/types.ts'

/** Takes the log of a node that a command starts. */
const DISCARDED = openSync(devNull, 'w')

export interface FakeOutput extends TextOutput {
  text(): string
  readonly chunks: Uint8Array[]
}

export interface FakeOptions {
  readonly terminal?: boolean
  readonly columns?: number
  readonly color?: boolean
  readonly stdin?: string | Buffer
  readonly env?: Record<string, string>
  /** stdout's reader goes away after this many writes. */
  readonly closesAfterWrites?: number
  readonly control?: (
    request: ControlRequest,
    target: { readonly dataDir: string },
    signal?: AbortSignal,
  ) => unknown
  /** The answer to the method `outages`, which `control` does not get. None by default. */
  readonly outages?: readonly string[]
  /** Polled while a command waits for the node's end. By default the node is gone at once. */
  readonly isGone?: () => boolean
  /** The node restarts. */
  readonly isReturning?: boolean
  /** The node was killed rather than stopped. */
  readonly wasKilled?: boolean
  /** Time that passes between two readings of the clock. 10 by default. */
  readonly clockStepMs?: number
  readonly messages?: ClientMessages
  /** Applies while the client connects. */
  readonly connect?: () => void
  readonly query?: (sql: string, options: QueryOptions) => Promise<QueryResult>
  readonly node?: LazyModules['node']
  readonly daemon?: LazyModules['daemon']
  /** `/nil` by default, which is not there. */
  readonly cwd?: string
}

export interface Outcome {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export class FakeProcess {
  readonly stdout: FakeOutput
  readonly stderr: FakeOutput
  readonly requests: ControlRequest[] = []
  readonly connects: ConnectOptions[] = []
  readonly queries: Array<{ readonly sql: string; readonly options: QueryOptions }> = []
  readonly transactions: Array<{ database: string; options: TransactionOptions; end: string }> = []
  readonly exits: string[] = []
  /** Messages sent to the parent process. */
  readonly parentMessages: string[] = []
  clientsClosed = 0
  /** Sends SIGHUP. */
  hangUp: () => void = () => undefined
  #handlers: Array<(signal: StopSignal) => void> = []
  #nowMs = 0
  readonly #options: FakeOptions

  constructor(options: FakeOptions = {}) {
    this.#options = options
    this.stdout = output(options, options.closesAfterWrites ?? Number.POSITIVE_INFINITY)
    this.stderr = output(options, Number.POSITIVE_INFINITY)
  }

  signal(signal: StopSignal): void {
    for (const handler of [...this.#handlers]) handler(signal)
  }

  get listensForSignals(): boolean {
    return this.#handlers.length > 0
  }

  async run(...args: string[]): Promise<Outcome> {
    const code = await run(args, this.context())
    return { code, stdout: this.stdout.text(), stderr: this.stderr.text() }
  }

  context(): CliContext {
    const { env, stdin, terminal, node, daemon, cwd } = this.#options
    return {
      stdout: this.stdout,
      stderr: this.stderr,
      env: env ?? {},
      cwd: cwd ?? '/nil',
      stdin: {
        isTerminal: terminal === true && stdin === undefined,
        read: () => Promise.resolve(String(stdin ?? '')),
        bytes: () => Promise.resolve(Buffer.from(stdin ?? '')),
        chunks: async function* () {
          yield await Promise.resolve(String(stdin ?? ''))
        },
      },
      wallMs: () => Date.UTC(2026, 0, 1, 12, 0, 10),
      // Each reading advances the clock by a fixed step, so that durations are predictable.
      nowMs: () => (this.#nowMs += this.#options.clockStepMs ?? 10),
      onHangUp: (handler) => {
        this.hangUp = handler
      },
      onSignal: (handler) => {
        this.#handlers.push(handler)
        return () => {
          this.#handlers = this.#handlers.filter((other) => other !== handler)
        }
      },
      notifyParent: (message) => {
        this.parentMessages.push(message)
        return Promise.resolve()
      },
      exitNow: (signal) => {
        this.exits.push(signal)
      },
      replaceProcess: null,
      ownsProcess: false,
      modules: {
        control: () => Promise.resolve(this.#control()),
        client: () =>
          Promise.resolve({
            connect: async (options: ConnectOptions = {}) => await this.#connect(options),
          }),
        daemon: daemon ?? (() => Promise.reject(new Error('no process is started in this test'))),
        node: node ?? (() => Promise.reject(new Error('no node in this test'))),
      },
    }
  }

  #control(): ControlCalls {
    const answer = (
      request: ControlRequest,
      target: { readonly dataDir?: string },
      signal?: AbortSignal,
    ): unknown => {
      if (request.method === 'outages') return this.#options.outages ?? []
      this.requests.push(request)
      return this.#options.control?.(request, { dataDir: target.dataDir ?? '' }, signal)
    }
    return {
      controlClient: (target, signal) =>
        ({
          call: (method: string, fields?: object) =>
            new Promise<unknown>((settle) => {
              settle(answer({ method, ...fields } as ControlRequest, target, signal))
            }),
          async *stream(method: string, fields?: object) {
            const request = { method, ...fields } as ControlRequest
            yield* answer(request, target, signal) as AsyncIterable<unknown>
          },
        }) as ReturnType<ControlCalls['controlClient']>,
      chooseDataDir: (cwd, name) => Promise.resolve(resolve(cwd, name ?? '.reedbase')),
      untilRestarted: () => Promise.reject(new Error('no node restarts in this test')),
      isReturning: () => Promise.resolve(this.#options.isReturning === true),
      hasRuntimeFile: () => Promise.resolve(this.#options.wasKilled === true),
      untilGone: async (_target, signal) => {
        while (this.#options.isGone?.() === false) {
          signal.throwIfAborted()
          await new Promise((resolve) => {
            setImmediate(resolve)
          })
        }
      },
    }
  }

  #connect(
    options: ConnectOptions,
  ): ReturnType<Awaited<ReturnType<LazyModules['client']>>['connect']> {
    this.connects.push(options)
    this.#options.connect?.()
    return Promise.resolve({
      query: (sql: string, queryOptions: QueryOptions) => {
        this.queries.push({ sql, options: queryOptions })
        return (
          this.#options.query?.(sql, queryOptions) ??
          Promise.reject(new Error('no query in this test'))
        )
      },
      transaction: async (databases, work, transactionOptions = {}) => {
        const database = String(databases)
        this.transactions.push({ database, options: transactionOptions, end: 'open' })
        const transaction = {
          route: null,
          query: (sql: string, queryOptions = {}) => {
            this.queries.push({ sql, options: { database, ...queryOptions } })
            return (
              this.#options.query?.(sql, { database, ...queryOptions }) ??
              Promise.reject(new Error('no query in this test'))
            )
          },
        }
        const ended = (end: string): void => {
          this.transactions.splice(-1, 1, { database, options: transactionOptions, end })
        }
        try {
          const result = await work(transaction)
          ended('commit')
          return result
        } catch (error) {
          ended('rollback')
          throw error
        }
      },
      messages: this.#options.messages ?? noNode,
      close: () => {
        this.clientsClosed++
        return Promise.resolve()
      },
    })
  }
}

const refuse = (): Promise<never> =>
  Promise.reject(new MeshError('ERR_NO_NODE', 'no messages in this test'))
const noNode: ClientMessages = {
  send: refuse,
  request: refuse,
  broadcast: refuse,
  handle: refuse,
}

function output(
  { terminal = false, columns = 80, color = false }: FakeOptions,
  writesMax: number,
): FakeOutput {
  const chunks: Uint8Array[] = []
  return {
    chunks,
    fd: DISCARDED,
    isTerminal: terminal,
    columns: () => columns,
    rows: () => 24,
    write: (data) => {
      if (chunks.length >= writesMax) return Promise.reject(new OutputClosed('EPIPE'))
      chunks.push(Buffer.from(data))
      return Promise.resolve()
    },
    style: (style, text) => (color ? `<${style}>${text}</${style}>` : text),
    text: () => Buffer.concat(chunks).toString('utf8'),
  }
}

export interface FakeResultOptions {
  readonly columns?: readonly ResultColumn[]
  /** Batches of rows. */
  readonly batches?: ReadonlyArray<ReadonlyArray<readonly ResultValue[]>>
  readonly route?: RouteReport | null
  readonly trailer?: QueryTrailer
  readonly arrow?: readonly Uint8Array[]
}

export interface FakeResult extends QueryResult {
  /** Batches that were asked for. */
  pulled(): number
  /** The reader left before the end, which cancels the query. */
  wasLeft(): boolean
}

export const localRoute: RouteReport = {
  decision: 'local',
  executedBy: { peerId: '12D3KooWlocal1', name: 'local1' },
  latencyMs: null,
  reason: 'Local node is below its thresholds',
  strategy: 'nearest',
  failedAttempts: [],
  candidates: [],
  decisionUs: 12.3,
}

export const forwardRoute: RouteReport = {
  decision: 'forward',
  executedBy: { peerId: '12D3KooWremote1', name: 'remote1' },
  latencyMs: 45.2,
  reason: 'Local CPU 85% exceeds threshold 80%',
  strategy: 'nearest',
  decisionUs: 1234.5,
  failedAttempts: [
    {
      peerId: '12D3KooWremote2',
      name: 'remote2',
      code: 'ERR_PEER_UNREACHABLE',
      message: 'connection refused',
    },
  ],
  candidates: [
    {
      peerId: '12D3KooWremote1',
      name: 'remote1',
      latencyMs: 45.2,
      cpuPercent: 20,
      memoryPercent: 40,
      inFlight: 1,
      score: 90.4,
      verdict: 'chosen',
    },
    {
      peerId: '12D3KooWremote3',
      name: 'remote3',
      latencyMs: null,
      cpuPercent: null,
      memoryPercent: null,
      inFlight: 0,
      score: null,
      verdict: 'not-ready',
    },
  ],
}

export function fakeResult({
  columns = [{ name: 'n', type: 'INTEGER' }],
  batches = [],
  route = localRoute,
  trailer,
  arrow = [],
}: FakeResultOptions): FakeResult {
  let pulled = 0
  let left = false
  let ended: QueryTrailer | null = null
  return {
    columns,
    route,
    warnings: [],
    pulled: () => pulled,
    wasLeft: () => left,
    rows: () => {
      throw new Error('the command reads batches')
    },
    trailer: () => ended,
    async *arrowStream() {
      for (const bytes of arrow) yield await Promise.resolve(bytes)
      ended = trailer ?? { rows: 0, engineMs: 1, load: null }
    },
    async *[Symbol.asyncIterator]() {
      let complete = false
      try {
        for (const rows of batches) {
          pulled++
          yield await Promise.resolve({
            rowCount: rows.length,
            value: (row: number, column: number) => rows[row]?.[column] ?? null,
          })
        }
        complete = true
        ended = trailer ?? {
          rows: batches.flat().length,
          engineMs: 7,
          load: {
            cpuPercent: 21,
            memoryPercent: 40,
            inFlight: 0,
            overloaded: false,
            drill: false,
            sequence: 1,
          },
        }
      } finally {
        left = !complete
      }
    },
  }
}
