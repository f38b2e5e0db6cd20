/** Runs relayed sessions on scripted servers in a seeded order, with a fault after one message. */
import { loadModule, parseSync } from 'libpg-query'
import { createRandom, randomInteger } from '../../../src/base/core/random.ts'
import { readKinds } from '../../../src/engines/postgres/statements/statement-kinds.ts'
import { RelaySession } from '../../../src/postgres-relay/relay-session.ts'
import { client as wire } from '../../support/postgres-messages.ts'
import { turn, VirtualClock } from '../../support/clock.ts'
import { relayInspection } from '../../support/relay-inspection.ts'
import { takeUnexpected } from '../../support/unexpected-errors.ts'
import { ScriptedClient, type Batch } from './scripted-client.ts'
import type { Loan } from './scripted-pool.ts'
import { ScriptedServer } from './scripted-server.ts'

export const FAULTS = ['loss', 'stall', 'refusal', 'cancel'] as const
/** A half close comes as a Terminate, too, but only once the client is read again. */
export const GOODBYES = ['terminate', 'half-close', 'reset'] as const

export interface Run {
  /** The batches of each client. */
  readonly programs: Batch[][]
  /** Its lowest bits choose the layout. */
  readonly seed: number
  /** Makes the replica lag until the fault. */
  readonly lags?: boolean
  /** How the first client leaves once nothing else happens, since its last batch has no end. */
  readonly leavesAtRest?: (typeof GOODBYES)[number]
  readonly fault?: {
    readonly kind: (typeof FAULTS | typeof GOODBYES)[number]
    readonly after: number
  }
}

const STALL_MS = 3_000
const HANG_MS = 60_000
const STEPS_MAX = 5_000

await loadModule()
const parsed = new Map<string, ReturnType<typeof readKinds>>()
async function kindsOf(sql: string) {
  if (!parsed.has(sql)) parsed.set(sql, sql === '' ? [] : readKinds(parseSync(sql)))
  return parsed.get(sql) ?? []
}

export async function runSessions({ programs, seed, fault, lags, leavesAtRest }: Run) {
  const random = createRandom(seed)
  const clock = new VirtualClock()
  const [rows, faults, transcript]: [number[], string[], string[]] = [[], [], []]
  const log: string[] = []
  const complain = (text: string) => void (faults.push(text), transcript.push(`WRONG: ${text}`))
  const layout = { poolSize: 1 + (seed & 1), isDirect: (seed & 2) === 0 }
  // A replica gives the same answer however often it is asked.
  const catchesUp = () =>
    lags ? messages >= (fault?.after ?? Infinity) : (seed + rows.length) % 5 > 0
  const common = { ...layout, rows, clock, complain, catchesUp }
  const primary = new ScriptedServer({ ...common, isReplica: false })
  const replica = new ScriptedServer({ ...common, isReplica: true })
  const inspection = relayInspection({
    ...{ clock, kindsOf, primary: primary.asCopy() },
    onRun: ({ sql, access, rows, outcome, code }) =>
      void log.push([sql, access, rows, outcome, code].join()),
    replica: seed % 5 === 4 ? undefined : replica.asCopy(),
  })

  const clients = programs.map((batches, id) => {
    const script = new ScriptedClient(batches, rows, complain)
    const write = (messages: Buffer) =>
      transcript.push(`client ${id} gets ${script.receive(messages).join(', ')}`) > 0
    const session = new RelaySession({
      ...{ inspection, rights: null, processId: id },
      login: { database: 'test', user: 'test', settings: new Map() },
      output: {
        write,
        setReading: (isReading) => void (client.isRead = isReading),
        end: (messages = Buffer.alloc(0)) => {
          script.hasEnded = true
          write(messages)
          queueMicrotask(() => session.close())
        },
      },
    })
    const client = { id, script, session, isRead: true, isGreeted: false, isLeaving: false }
    void session.begin().then(() => (client.isGreeted = true))
    return client
  })

  let messages = 0
  /** A fault hits the connection that has carried the message, or all after one of a client. */
  const count = async (only?: Loan) => {
    if (clients.some(({ isGreeted }) => !isGreeted) || ++messages !== fault?.after) return
    await turn()
    transcript.push(`FAULT: ${fault.kind}`)
    if (fault.kind === 'cancel') for (const { session } of clients) void session.cancel()
    if (GOODBYES.some((kind) => kind === fault.kind)) leave(clients[0]!, fault.kind)
    for (const server of [primary, replica])
      for (const loan of [...server.loans].filter((one) => one === (only ?? one)))
        if (fault.kind === 'loss') server.lose(loan, 'failed')
        else if (fault.kind === 'stall') server.stalledUntilMs = clock.nowMs() + STALL_MS
        else if (fault.kind === 'refusal') loan.connection.refuses = true
  }
  let halfClose: (() => void) | null = null
  const leave = (client: (typeof clients)[number], how: string) => {
    const { script, session } = client
    const terminate = () => {
      halfClose = null
      session.receive(wire.terminate())
    }
    script.sendNoMore()
    client.isLeaving = true
    if (how === 'terminate') terminate()
    else if (how === 'half-close') halfClose = terminate
    else {
      script.hasEnded = true
      session.close()
    }
  }
  const stepsAt = (server: ScriptedServer, loan: Loan): Array<false | (() => unknown)> => {
    const { connection } = loan
    const handle = () => {
      transcript.push(`${server.isReplica ? 'replica' : 'primary'} runs ${connection.step()}`)
      return count(loan)
    }
    const answer = () => {
      loan.receiver.handleData(connection.output.shift() as Buffer)
      return count(loan)
    }
    if (server.isStalled) return []
    if (connection.hasExited && connection.output.length === 0)
      return [() => server.lose(loan, 'failed')]
    return [connection.input.length > 0 && handle, connection.output.length > 0 && answer]
  }
  const send = ({ id, script, session }: (typeof clients)[number]) => {
    const sent = [script.next()]
    while (script.maySend && random() < 0.7) sent.push(script.next())
    transcript.push(`client ${id} sends ${sent.map(({ batch }) => batch).join(' ')}`)
    // A writer beside the node keeps the replica behind.
    rows.push(-1 - rows.length)
    session.receive(Buffer.concat(sent.map((one) => one.messages)))
    return count()
  }

  for (let steps = 0; faults.length === 0; steps++) {
    await turn()
    const ready = [
      ...[primary, replica].flatMap((server) => [
        server.poolStep(),
        ...[...server.loans].flatMap((loan) => stepsAt(server, loan)),
      ]),
      ...(clients.every(({ isGreeted }) => isGreeted) ? clients : []).map(
        (one) => one.isRead && one.script.maySend && (() => send(one)),
      ),
      clients[0]?.isRead && halfClose,
    ].filter((step) => typeof step === 'function')
    const isOver = clients.every((one) => (one.isLeaving ? one.script.hasEnded : one.script.isDone))
    const isStuck = steps > STEPS_MAX || clock.nowMs() > HANG_MS
    if (isStuck) complain('a batch gets no ReadyForQuery, or a client cannot leave')
    else if (ready.length === 0 && !isOver && leavesAtRest && !clients[0]?.isLeaving)
      leave(clients[0]!, leavesAtRest)
    else if (ready.length > 0) await ready[randomInteger(random, ready.length)]?.()
    else if (!isOver || primary.isStalled || replica.isStalled) clock.advance(100)
    else break
  }

  const loans = () => [...primary.loans, ...replica.loans]
  if (faults.length === 0 && loans().some((one) => !one.isParked && one.connection.isIdle))
    complain('an idle session keeps a connection from the pool')
  if (faults.length === 0 && clients[0]?.isLeaving && loans().some((one) => !one.isParked))
    complain('a client that has left keeps its connection')
  for (const { session } of clients) session.close()
  await turn()
  if (faults.length === 0 && loans().length > 0) complain('a connection is never returned')
  if (new Set(rows).size < rows.length) complain('a write is repeated')
  if (clients.some(({ script }) => script.undone.some((row) => rows.includes(row))))
    complain('a write that has failed is committed')
  for (const { stack = '' } of takeUnexpected()) complain(stack)
  const errors = clients.flatMap(({ script }) => script.errors)
  const unanswered = clients[0]?.script.unanswered
  return { faults, errors, unanswered, messages, transcript, log }
}
