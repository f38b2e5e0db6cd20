/** The clients of the counters lab, and the history of their changes. */
import { setTimeout as delay } from 'node:timers/promises'
import { createRandom, type Random, randomInteger } from '../../../src/base/core/random.ts'
import { HOSTS } from '../takeover/voting-hosts.ts'
import { connect, type Connection, type Kind, type Progress, TIMEOUT_MS } from './connections.ts'
import { failureOf } from './errors.ts'
import type { Change } from './judge.ts'
import type { LoopbackSite } from './site.ts'
import { type Addition, ROWS } from './tables.ts'
import { type Way, WAYS } from './ways.ts'

/** Each kind meets each host. */
const KINDS: readonly Kind[] = [
  ...Array<Kind>(7).fill('port'),
  ...Array<Kind>(6).fill('library'),
  ...Array<Kind>(3).fill('http'),
]
/** All clients change the same few rows, and move on before the ids in a row grow long. */
const HOT_ROWS = 3
const CHANGES_PER_MOVE = 500
const ATTEMPTS_MAX = 8
/** This share of the single statements gets a timeout that may end it at any step. */
const HURRIED_SHARE = 0.1
const HURRIED_MS_MAX = 200
const BACKOFF_MS = 50
const IDLE_MS = 100
const PAUSE_AFTER_ERROR_MS = 500

interface Client {
  readonly kind: Kind
  readonly host: number
  readonly random: Random
  readonly progress: Progress
  connection: Connection | null
}

export class Clients {
  readonly changes: Change[] = []
  /** The ways that the clients choose from. */
  ways = WAYS
  readonly #site: LoopbackSite
  #nextId = 1
  #running: Array<Promise<void>> = []
  #isStopping = false

  constructor(site: LoopbackSite) {
    this.#site = site
  }

  start(seed: number): void {
    this.#running = KINDS.map((kind, at) =>
      this.#run({
        ...{ kind, host: at % HOSTS.length, random: createRandom(seed * 100 + at) },
        ...{ progress: { timeoutMs: TIMEOUT_MS, commit: 'unsent' }, connection: null },
      }),
    )
  }

  /** Waits for the changes that are under way. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#running)
  }

  async #run(client: Client): Promise<void> {
    const { kind, random } = client
    while (!this.#isStopping) {
      const ways = this.ways.filter(({ kinds }) => kinds.includes(kind))
      const way = ways[randomInteger(random, ways.length)]
      if (way === undefined) {
        await delay(IDLE_MS)
        continue
      }
      const additions = this.#chooseAdditions(way, random)
      for (let attempt = 1; attempt <= ATTEMPTS_MAX && !this.#isStopping; attempt++) {
        const { failure } = await this.#attempt(client, way, additions)
        if (failure === null) break
        const isRepeated = !way.isSingle && failure.meaning === 'conflict'
        await delay(random() * (isRepeated ? BACKOFF_MS * attempt : PAUSE_AFTER_ERROR_MS))
        if (!isRepeated) break
      }
    }
    await client.connection?.close()
  }

  #chooseAdditions({ table, column }: Way, random: Random): Addition[] {
    const first = Math.floor(this.#nextId / CHANGES_PER_MOVE) * HOT_ROWS
    const at = randomInteger(random, HOT_ROWS)
    const addition = (offset: number, amount: number): Addition => ({
      ...{ table, column, amount },
      key: (first + ((at + offset) % HOT_ROWS)) % ROWS,
    })
    const amount = 1 + randomInteger(random, 9)
    return table === 'accounts'
      ? [addition(0, -amount), addition(1, amount)]
      : [addition(0, amount)]
  }

  async #attempt(client: Client, way: Way, additions: readonly Addition[]): Promise<Change> {
    const { kind, host, random, progress } = client
    const id = this.#nextId++
    const pick = <T>(choices: readonly T[]): T =>
      choices[randomInteger(random, choices.length)] as T
    const calledAt = new Date().toISOString()
    const isHurried = random() < HURRIED_SHARE
    progress.timeoutMs = isHurried ? 1 + randomInteger(random, HURRIED_MS_MAX) : TIMEOUT_MS
    progress.commit = 'unsent'
    let failure: Change['failure'] = null
    try {
      client.connection ??= await connect(kind, this.#site, host, progress)
      await way.run(client.connection, { id, additions, pick })
    } catch (error) {
      failure = failureOf(error)
      if ((await client.connection?.recover()) === false) client.connection = null
    }
    const change: Change = {
      ...{ id, kind, host, way: way.name, isSingle: way.isSingle, additions, calledAt, failure },
      outcome: outcomeOf(progress, failure),
    }
    this.changes.push(change)
    return change
  }
}

function outcomeOf({ commit }: Progress, failure: Change['failure']): Change['outcome'] {
  if (commit === 'acknowledged') return 'acknowledged'
  const isOpen = failure?.meaning === 'unknown' || failure?.meaning === 'unexpected'
  return commit === 'sent' && isOpen ? 'unknown' : 'rolled back'
}
