/** Begins the branches of transactions across databases that run at this node. */
import { MeshError, notStarted } from '../../base/errors.ts'
import type { BeginOptions, EngineTransaction, QueryEngine } from '../../engines/engine.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { PartTransaction } from '../transactions/across-databases.ts'
import { isRegister } from './calls.ts'
import { readName } from './core/prepared-names.ts'
import { readMarker, type Register } from './core/registers.ts'
import type { Shared } from './deps.ts'
import { DuckDbDecisions } from './duckdb-decisions.ts'

interface ParticipantsDeps extends Shared {
  readonly newId: () => string
  readonly onUse: (site: string) => void
}

/** The answer to the begin of a branch: its PostgreSQL store, or its register in DuckDB. */
type PartOffer = { readonly store: string } | Register

export class Participants {
  readonly #deps: ParticipantsDeps
  readonly #decisions = new WeakMap<QueryEngine, DuckDbDecisions>()

  constructor(deps: ParticipantsDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_NOT_PRIMARY unless this node has the primary of the DuckDB database */
  decisionsOf(database: string): DuckDbDecisions {
    const { databases, membership } = this.#deps
    const engine = databases.get(database).local?.engine
    if (engine?.kind !== 'duckdb' || engine.role !== 'primary' || engine.partRefusal === undefined)
      throw notStarted(
        'ERR_NOT_PRIMARY',
        `${membership.self.name} does not have the primary of a DuckDB database ${database}`,
      )
    const decisions = this.#decisions.get(engine) ?? new DuckDbDecisions({ ...this.#deps, engine })
    this.#decisions.set(engine, decisions)
    return decisions
  }

  /** @throws MeshError ERR_TRANSACTION_UNSUPPORTED with the remedy, and as `QueryEngine.begin` */
  async begin(
    engine: QueryEngine,
    request: QueryRequest,
    options: BeginOptions,
  ): Promise<PartTransaction> {
    const { database, kind, prepared } = engine
    if (engine.begin === undefined || engine.partRefusal === undefined)
      throw new MeshError(
        'ERR_TRANSACTION_UNSUPPORTED',
        `the ${kind} engine of ${database} cannot take part in a transaction across databases`,
        {
          nextStep: `Write to ${database} in a transaction of its own.`,
          details: { started: 'no' },
        },
      )
    const refusal = await engine.partRefusal(this.#replicasOf(database))
    if (refusal !== null) throw refusal
    if (prepared === undefined) {
      // The branch's snapshot must have the register.
      const decisions = this.decisionsOf(database)
      this.#deps.onUse(database)
      const register = await this.#registerFor(decisions, request, options.signal)
      return decidingBranch(await engine.begin(options), decisions, register)
    }
    const { store } = await prepared.identify()
    const transaction = await engine.begin({ ...options, isPart: true })
    return branchOf(transaction, { store }, async (name) => {
      if (readName(name) === null || transaction.prepare === undefined) throw malformed()
      await transaction.prepare(name)
    })
  }

  /** Names of the nodes whose copy could be promoted. */
  #replicasOf(database: string): string[] {
    const { databases, membership } = this.#deps
    return databases
      .get(database)
      .remoteCopies()
      .filter(({ offer, member }) => offer.role === 'replica' && member.state !== 'left')
      .map(({ peerId }) => membership.nameOf(peerId))
  }

  /** Returns the register that the coordinator has offered if it is valid, or else a new one. */
  async #registerFor(
    decisions: DuckDbDecisions,
    { database: site, parameters: [identity, key, version], visited }: QueryRequest,
    signal: AbortSignal,
  ): Promise<Register> {
    const offered = { decider: site, identity, key, version }
    if (isRegister(offered) && (await decisions.has(offered, signal))) return offered
    return await decisions.create(visited[0] ?? this.#deps.membership.self.peerId)
  }
}

/** The prepare of the DuckDB branch brings the marker, which the branch writes with its commit. */
function decidingBranch(
  transaction: EngineTransaction,
  decisions: DuckDbDecisions,
  register: Register,
): PartTransaction {
  let marker: string | null = null
  const branch = branchOf(transaction, register, (text) => {
    if (readMarker(text)?.version !== register.version) return Promise.reject(malformed())
    marker = text
    return Promise.resolve()
  })
  return {
    ...branch,
    commit: async () => {
      try {
        if (marker === null) throw malformed()
        await decisions.mark(transaction, register, marker)
      } catch (error) {
        await transaction.rollback()
        throw error
      }
      await transaction.commit()
    },
  }
}

function branchOf(
  transaction: EngineTransaction,
  offer: PartOffer,
  prepare: (text: string) => Promise<void>,
): PartTransaction {
  return {
    header: Buffer.from(JSON.stringify(offer)),
    prepare,
    execute: (request) => transaction.execute(request),
    commit: () => transaction.commit(),
    rollback: () => transaction.rollback(),
    position: () => transaction.position?.() ?? null,
  }
}

function malformed(): MeshError {
  return notStarted('ERR_PROTOCOL', 'a branch of a transaction got no valid prepare')
}
