/** Turns a seed into a scene, the node where its client enters, and the requests that it sends. */
import { client } from '../../../support/postgres-messages.ts'
import { Chance } from '../chance.ts'
import { ENTRIES, type Entry } from '../cluster.ts'
import type { Request, Statement } from '../requests.ts'
import {
  afterMovedRead,
  type Event,
  type Line,
  LOSSES,
  MIDDLES,
  type Scene,
  SCENES,
} from './scenes.ts'

/** Several requests are a pipeline. */
export type Step = Event | { readonly requests: Request[] }

export interface Play extends Omit<Scene, 'lines'> {
  readonly title: string
  readonly entry: Entry
  readonly steps: readonly Step[]
}

/** The count shares no factor with that of the entries, so each manner meets each entry. */
const MANNERS = ['simple', 'extended', 'prepared', 'pipelined', 'mixed'] as const
type Manner = (typeof MANNERS)[number]

const ALL_SCENES = Object.entries({ ...SCENES, ...LOSSES })

/** Each round of seeds plays every scene once. */
export const ROUND_SEEDS = ALL_SCENES.length

const inTurn = <T>(items: readonly T[], turn: number): T => items[turn % items.length] as T
const isEvent = (line: Line): line is Event => typeof line !== 'string' && 'event' in line

export const losesReplica = (seed: number): boolean => inTurn(ALL_SCENES, seed - 1)[0] in LOSSES

export function generatePlay(seed: number): Play {
  const chance = new Chance(seed)
  const [name, { lines, ...login }] = inTurn(ALL_SCENES, seed - 1)
  const turn = ((seed - 1) % ROUND_SEEDS) + Math.floor((seed - 1) / ROUND_SEEDS)
  const entry = inTurn(ENTRIES, turn)
  // A stride of two gives any three rounds both a plain manner and one with pipelines.
  const drawn = inTurn(MANNERS, 2 * turn)
  // A loss proves nothing unless the transaction is known to be at the replica.
  const manner = drawn === 'mixed' && name in LOSSES ? 'simple' : drawn
  const steps =
    manner === 'mixed'
      ? mixedSteps(chance, name in MIDDLES ? combined(chance, name) : lines)
      : evenSteps(lines, manner)
  return { ...login, title: `${name}, ${manner}, at the ${entry}'s node`, entry, steps }
}

/** Puts two further middles into the transaction. */
function combined(chance: Chance, name: string): Line[] {
  const others = Object.keys(MIDDLES).filter((other) => other !== name)
  const middles = [name, ...chance.some(others, 2)].flatMap((one) => MIDDLES[one] ?? [])
  return afterMovedRead(middles, chance.pick(['COMMIT', 'ROLLBACK']))
}

function evenSteps(lines: readonly Line[], manner: Exclude<Manner, 'mixed'>): Step[] {
  const steps: Step[] = []
  const prepared = new Map<string, string>()
  const send = (statement: Statement, protocol: Request['protocol'] = 'extended'): void => {
    const request = { protocol, statements: [statement] }
    steps.push({ requests: [request] })
  }
  for (const line of lines) {
    if (isEvent(line)) steps.push(line)
    else if (typeof line !== 'string') send(line)
    else if (manner !== 'prepared') send({ text: line }, manner === 'simple' ? manner : 'extended')
    else {
      // Rails prepares a statement at its first use, in a request of its own.
      const statement = prepared.get(line) ?? `s${prepared.size}`
      if (!prepared.has(line))
        send({ text: `Parse ${statement}: ${line}`, messages: [client.parse(line, statement)] })
      prepared.set(line, statement)
      const messages = [client.bind({ statement }), client.describePortal(), client.execute()]
      send({ text: `Execute ${statement}: ${line}`, messages })
    }
  }
  if (manner !== 'pipelined') return steps
  // The pipeline begins once the transaction is known to be at the replica.
  const start = steps.findLastIndex(isLocation) + 1
  return [...steps.slice(0, start), ...joined(steps.slice(start), () => true)]
}

const isLocation = (item: Line | Step): boolean =>
  typeof item !== 'string' && 'event' in item && item.event === 'the transaction is at the replica'

/** Groups statements at random. A write may share BEGIN's request, so no location is demanded. */
function mixedSteps(chance: Chance, lines: readonly Line[]): Step[] {
  const steps: Step[] = []
  const statements: Statement[] = []
  const send = (): void => {
    if (statements.length === 0) return
    const isSimple = chance.oneIn(2) && statements.every(({ messages }) => messages === undefined)
    const protocol = isSimple ? 'simple' : 'extended'
    const flushes = chance.oneIn(5)
    steps.push({ requests: [{ protocol, statements: statements.splice(0), flushes }] })
  }
  for (const line of lines.filter((one) => !isLocation(one))) {
    if (isEvent(line) || !chance.oneIn(3)) send()
    if (isEvent(line)) steps.push(line)
    else statements.push(typeof line === 'string' ? { text: line } : line)
  }
  send()
  return joined(steps, () => chance.oneIn(3))
}

/** Joins neighbouring requests into pipelines. */
function joined(steps: readonly Step[], joins: () => boolean): Step[] {
  const result: Step[] = []
  for (const step of steps) {
    const last = result.at(-1)
    if (last !== undefined && 'requests' in last && 'requests' in step && joins())
      last.requests.push(...step.requests)
    else result.push(step)
  }
  return result
}
