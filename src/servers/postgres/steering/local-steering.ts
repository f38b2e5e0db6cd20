/** Answers an operator's questions and orders for the clients and pools of this node. */
import type { Log } from '../../../base/log.ts'
import type { Databases } from '../../../databases/databases.ts'
import type { PausesPlane } from '../../../databases/pauses/open-pauses.ts'
import type { ClientView, DatabasePoolView, WaitView } from '../../../monitoring/clients/views.ts'
import { type Answer, EMPTY_ANSWER, type Question, ROWS_MAX } from './wire.ts'

/** Limit for the clients that a node names as holding up a pause. */
const HOLDERS_MAX = 20

export interface SteeredClient {
  readonly id: string
  readonly activity: Pick<ClientView, 'state'>
  view(): ClientView
  end(): void
}

export interface LocalSteeringDeps {
  readonly databases: Pick<Databases, 'all'>
  readonly pauses: PausesPlane
  readonly log: Log
}

export class LocalSteering {
  /** The PostgreSQL server adds and deletes its clients. */
  readonly clients = new Set<SteeredClient>()
  readonly #deps: LocalSteeringDeps

  constructor(deps: LocalSteeringDeps) {
    this.#deps = deps
  }

  pools(): DatabasePoolView[] {
    return this.#deps.databases
      .all()
      .flatMap(({ name, postgresEngines }) =>
        postgresEngines
          .flatMap((engine) => engine.pools())
          .map((pool) => ({ ...pool, database: name })),
      )
  }

  /** Has an entry for each PostgreSQL database, and none for a name that a client has made up. */
  waits(): WaitView[] {
    const databases = this.#deps.databases.all().filter(({ isPostgres }) => isPostgres)
    const waits = new Map(
      databases.map(({ name }) => [name, { database: name, clients: 0, longestMs: 0 }]),
    )
    for (const client of this.clients) {
      if (client.activity.state !== 'waiting') continue
      const { database, waitingMs } = client.view()
      const wait = waits.get(database ?? '')
      if (wait === undefined) continue
      wait.clients++
      wait.longestMs = Math.max(wait.longestMs, waitingMs ?? 0)
    }
    return [...waits.values()]
  }

  /** `from` is the PeerId of a node that may administer this one. */
  async answer(question: Question, from: string): Promise<Answer> {
    const { pauses } = this.#deps
    switch (question.ask) {
      case 'list': {
        const clients = this.#views().sort((a, b) => Number(isIdle(a)) - Number(isIdle(b)))
        return {
          ...EMPTY_ANSWER,
          clients: clients.slice(0, ROWS_MAX),
          pools: this.pools().slice(0, ROWS_MAX),
        }
      }
      case 'end':
        return { ...EMPTY_ANSWER, clients: this.#end(question.id, from) }
      case 'orders':
        await pauses.accept(question.orders)
        return EMPTY_ANSWER
      case 'pause':
        await pauses.accept([question.order])
        return this.#usersOf(question.order.database)
    }
  }

  #views(): ClientView[] {
    return [...this.clients].map((client) => client.view())
  }

  #end(id: string, by: string): ClientView[] {
    const client = [...this.clients].find((one) => one.id === id)
    if (client === undefined) return []
    const view = client.view()
    this.#deps.log.info({ id, address: view.address, by }, 'An operator ended a PostgreSQL client.')
    client.end()
    return [view]
  }

  #usersOf(name: string): Answer {
    if (!this.#deps.pauses.gate.has(name)) return EMPTY_ANSWER
    const clients = this.#views()
      .filter((client) => client.database === name && !isIdle(client))
      .filter(({ state }) => state !== 'paused' && state !== 'login')
    const pools = this.pools().filter(
      ({ database, active, idle, pinned, waiting }) =>
        database === name && active + idle + pinned + waiting > 0,
    )
    return { ...EMPTY_ANSWER, isPaused: true, clients: clients.slice(0, HOLDERS_MAX), pools }
  }
}

function isIdle({ state, isPinned }: ClientView): boolean {
  return state === 'idle' && !isPinned
}
