/** Runs a program step by step in virtual time, and has each answer judged. */
import { vi } from 'vitest'
import { createRandom, randomInteger, type Random } from '../../../../src/base/core/random.ts'
import { turn, VirtualClock } from '../../../support/clock.ts'
import { takeUnexpected } from '../../../support/unexpected-errors.ts'
import { Client, type Answer } from './client.ts'
import { Pool } from './connection.ts'
import { Judge } from './judge.ts'
import { startNode } from './node.ts'
import type { Batch, Login, Program, Step } from './programs.ts'
import type { Promised } from './promises.ts'
import { positionOf, Servers, type Server } from './servers.ts'
import { textOf } from './texts.ts'
import { momentOf, type World } from './world.ts'

export interface Outcome {
  readonly broken: ReadonlySet<Promised>
  readonly transcript: readonly string[]
  /** The role of the server that has answered each read. */
  readonly reads: ReadonlyArray<{ readonly role: string; readonly wasReplicaFit: boolean }>
}

/** A node is careful with its peers just after its start. */
const START_MS = 6_000
const HANG_MS = 90_000
const TURNS_MAX = 20_000

export async function run(program: Program): Promise<Outcome> {
  const [clock, random] = [new VirtualClock(), createRandom(program.seed)]
  // The product takes some of its chance and time from globals. A spy would record each call.
  const { random: realRandom } = Math
  Math.random = random
  performance.now = () => clock.nowMs()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  try {
    return await runOn(clock, random, program)
  } finally {
    vi.useRealTimers()
    Math.random = realRandom
    Reflect.deleteProperty(performance, 'now')
  }
}

async function runOn(clock: VirtualClock, random: Random, program: Program): Promise<Outcome> {
  const [broken, transcript] = [new Set<Promised>(), [] as string[]]
  const reads: Array<Outcome['reads'][number]> = []
  const note = (line: string) =>
    void transcript.push(
      `${((clock.nowMs() - START_MS) / 1_000).toFixed(2).padStart(6)} s  ${line}`,
    )
  const violate = (promise: Promised, text: string) => {
    broken.add(promise)
    note(`  WRONG (${promise}): ${text}`)
  }
  const servers = new Servers(clock, note)
  const newPool = (server: Server) => new Pool(servers, server, (text) => violate('sound', text))
  const pools = new Map(servers.all.map((server) => [server, newPool(server)]))
  const node = await startNode({
    ...{ ...program, servers, clock, random },
    poolOf: (server) => pools.get(server) as Pool,
  })
  servers.listeners.push(() => {
    for (const [server, pool] of pools) {
      if (server.state !== 'down' && server.life === pool.life) continue
      pools.set(server, newPool(server))
      pool.cut()
    }
  })
  const nowMs = () => clock.nowMs()
  const world: World = { servers, own: node.own, throughNode: [], cookie: null, nowMs, violate }

  /** Time passes only while no message is under way. */
  const pass = async (forMs: number, isOver = () => false) => {
    const untilMs = nowMs() + forMs
    for (let turns = 0; turns < TURNS_MAX; turns++) {
      await turn()
      const steps = [...pools.values()].flatMap((pool) => pool.steps())
      if (steps.length > 0) steps[randomInteger(random, steps.length)]?.()
      else if (isOver() || nowMs() >= untilMs) return
      else {
        // The replica replays before the timers of that moment fire.
        const byMs = Math.max(0, Math.min(clock.nextMs, untilMs) - nowMs())
        servers.replay(nowMs() + byMs)
        clock.advance(byMs)
      }
    }
  }
  const answerOf = async (client: Client, what: string) => {
    await pass(HANG_MS, () => client.answer.isComplete)
    note(`${what}${describe(client.answer)}`)
    if (!client.answer.isComplete) {
      violate('sound', 'no answer')
      client.close()
    }
    return client.answer
  }

  const sessions = new Map<number, { readonly client: Client; readonly judge: Judge }>()
  const sessionOf = async (id: number) => {
    const known = sessions.get(id)
    if (known?.client.hasEnded === false) return known
    const [login, sent] = [program.logins[id] as Login, momentOf(world)]
    const session = { client: new Client(node, login), judge: new Judge(world, login) }
    sessions.set(id, session)
    const as = `${login.isReadOnly ? ' read-only' : ''} with ${JSON.stringify(login.settings)}`
    const { error } = await answerOf(session.client, `${nameOf(id)} logs in${as}`)
    if (error !== null) session.judge.handleError(error.code, sent)
    return session
  }
  let row = 0
  const send = async ({ session, statements: all, protocol }: Batch) => {
    const { client, judge } = await sessionOf(session)
    if (client.hasEnded || !judge.allows(all[0] as Batch['statements'][number])) return
    const statements = all.filter((statement) => judge.allows(statement))
    if (statements.some(({ kind }) => kind === 'write')) row++
    const values = { isInBlock: client.isInBlock, row, position: world.cookie?.position ?? '' }
    const [texts, sent] = [statements.map((one) => textOf(one, values)), momentOf(world)]
    const wasReplicaFit = !sent.isReplicaBehind && servers.replica.state === 'up'
    client.send(texts, protocol)
    const how = protocol === 'simple' ? '' : ` (${protocol})`
    const answer = await answerOf(client, `${nameOf(session)}${how}: ${texts.join('; ')}`)
    judge.handleAnswer(statements, answer, sent, row)
    for (const [at, value] of answer.values.entries())
      if (statements[at]?.kind === 'read')
        reads.push({ role: value.split(' ')[1] ?? '', wasReplicaFit })
    if (answer.error === null || !client.isInBlock || client.hasEnded) return
    client.send(['ROLLBACK'], 'simple')
    if ((await answerOf(client, `${nameOf(session)}: ROLLBACK`)).error !== null) client.close()
  }

  const take = async (step: Step) => {
    if (step.kind === 'batch') await send(step)
    else if (step.kind === 'wait') await pass(step.forMs)
    else if (step.kind === 'reconnect') sessions.get(step.session)?.client.close()
    else if (step.kind === 'lag') {
      servers.lagMs = step.lagMs
      servers.replay()
      note(step.lagMs === Infinity ? 'the replay pauses' : `the replay lags by ${step.lagMs} ms`)
    } else if ('outrunsCancel' in step) {
      node.recordTimes()
      servers.sicken(step)
    } else if (step.kind !== 'commit elsewhere') servers.fail(step)
    else if (servers.takesCommits) {
      servers.commit(++row)
      world.cookie = { position: positionOf(servers.primary), commits: servers.commits.slice(-1) }
      note(`another node commits row ${row}`)
    }
    await pass(1)
  }
  await pass(START_MS)
  for (const step of program.steps) await take(step)
  for (const { client } of sessions.values()) client.close()
  await turn()
  for (const { stack = '' } of takeUnexpected()) violate('sound', stack)
  return { broken, transcript, reads }
}

const nameOf = (session: number) => String.fromCharCode(65 + session)

function describe({ values, error, isWarned }: Answer): string {
  const shown = values.filter((value) => value !== '').map((value) => `[${value.trim()}]`)
  if (isWarned) shown.push('a warning')
  if (error !== null) shown.push(`${error.code} ${error.message}`)
  return shown.length === 0 ? '' : `  ->  ${shown.join(', ')}`
}
