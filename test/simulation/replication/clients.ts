/** Clients that write and read at the nodes, and pass every answer to the judge. */
import type { Consistency } from '../../../src/base/core/consistency.ts'
import { MeshError } from '../../../src/base/errors.ts'
import type { EngineRequest } from '../../../src/engines/engine.ts'
import { atPrimary, withPermit } from '../../../src/queries/placement/consistent-reads.ts'
import type { QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { commitOf, FAILING_WRITE, type WriteKind } from './engine.ts'
import type { RunningNode } from './host.ts'
import type { Commit } from './judge.ts'
import type { World } from './world.ts'

const WRITE_KINDS: readonly WriteKind[] = [...Array<WriteKind>(18).fill('rows'), 'bulk', 'schema']

export class Clients {
  /** The mean time between two queries. */
  pauseMs = 150
  isWriting = true
  readonly #world: World
  /** The last write that went through each node, with its position. */
  readonly #written = new WeakMap<RunningNode, Commit>()
  #session: { readonly commit: Commit; readonly position: string } | null = null
  #statements = 0

  constructor(world: World) {
    this.#world = world
    this.#tick()
  }

  /** Writes at each node that takes itself for the primary. */
  write(): void {
    const { scheduler, primaries, nodes } = this.#world
    for (const { node, name } of primaries) {
      const entry = scheduler.pick(nodes.filter(({ database }) => database.isPrimaryAt(name)))
      const inTransaction = scheduler.chance(0.25)
      if (node !== null)
        this.#world.runAt(node.process, () => this.#write(node, entry, inTransaction))
    }
  }

  /** Reads with this consistency, from one node at another or at itself. */
  async read(entry: RunningNode, copy: RunningNode, consistency: Consistency): Promise<void> {
    const { judge, network, counts } = this.#world
    const [before, written] = [judge.promised, this.#written.get(entry)]
    const peerId = copy.process.name
    const read = { database: entry.database, peerId, consistency }
    const isAtPrimary = consistency === 'strong' && entry.database.isSourceAt(peerId)
    const run = (request: QueryRequest): Promise<QueryResponse> =>
      network.call(entry.process, copy.process, { timeoutMs: 5_000 }, () =>
        readAt(copy, request, isAtPrimary),
      )
    const request = {} as QueryRequest
    const response = await (isAtPrimary ? run(request) : withPermit(read, request, never(), run))
    const seen = judge.commit(commitOf(response))
    const what = `a ${consistency} read from ${entry.process.name} at ${peerId}`
    counts.reads++
    if (consistency === 'strong') judge.promise(what, seen, before)
    else if (consistency !== 'eventual' && written !== undefined)
      judge.checkSees(what, seen, written)
  }

  #tick(): void {
    const { scheduler, nodes } = this.#world
    scheduler.after(2 * this.pauseMs * scheduler.random(), () => this.#tick())
    if (nodes.length === 0) return
    const [entry, copy] = [scheduler.pick(nodes), scheduler.pick(nodes)]
    const consistency = scheduler.pick(['strong', 'strong', 'node', 'eventual'] as const)
    if (scheduler.chance(0.5)) return void (this.isWriting && this.write())
    if (scheduler.chance(0.2)) this.#world.runAt(copy.process, () => this.#readOwnWrite(copy))
    else this.#world.runAt(entry.process, () => this.read(entry, copy, consistency))
  }

  async #write(node: RunningNode, entry: RunningNode, inTransaction: boolean): Promise<void> {
    const { scheduler, judge, counts } = this.#world
    const before = judge.promised
    const what = `a write at ${node.process.name}`
    const sql = scheduler.chance(0.1)
      ? FAILING_WRITE
      : `${scheduler.pick(WRITE_KINDS)} ${++this.#statements}`
    let position: string | null | undefined
    try {
      position = await (inTransaction
        ? this.#transact(node, sql)
        : node.engine.execute(requestOf(sql)).then((result) => result.position?.()))
    } catch (error) {
      const shown = error instanceof MeshError ? error.details['commit'] : undefined
      if (typeof shown !== 'number') throw error
      return judge.promise(`the error of ${what}`, judge.commit(shown), before)
    }
    const commit = judge.commitOf(sql)
    judge.acknowledge(what, commit, before)
    counts.writes++
    if (typeof position === 'string') this.#session = { commit, position }
    if (!entry.process.isRunning) return
    entry.database.handleWritten()
    this.#written.set(entry, commit)
  }

  async #transact({ engine, process }: RunningNode, sql: string): Promise<string | null> {
    const { scheduler, judge } = this.#world
    const transaction = await engine.begin({
      access: 'write',
      signal: never(),
      wantsPosition: true,
    })
    try {
      const seen = judge.commit(commitOf(await transaction.execute(requestOf(sql))))
      judge.promise(`a transaction at ${process.name}`, seen, judge.commit(0))
    } catch (error) {
      await transaction.rollback()
      const shown = error instanceof MeshError ? error.details['commit'] : undefined
      if (typeof shown !== 'number') throw error
      judge.promise(`an error at ${process.name}`, judge.commit(shown), judge.commit(0))
      throw new MeshError('ERR_TRANSACTION_LOST', 'it is rolled back')
    }
    await process.sleep(scheduler.below(300))
    await transaction.commit()
    return transaction.position?.() ?? null
  }

  /** A session carries the position of its last write to any copy. */
  async #readOwnWrite(copy: RunningNode): Promise<void> {
    const { judge } = this.#world
    const session = this.#session
    if (session === null) return
    const response = await readAt(copy, { after: session.position } as QueryRequest, false)
    const seen = judge.commit(commitOf(response))
    judge.checkSees(`a session's read at ${copy.process.name}`, seen, session.commit)
  }
}

/** The steps of placement at the copy that answers a read. */
function readAt(
  { database, engine, process }: RunningNode,
  request: QueryRequest,
  isStrong: boolean,
): Promise<QueryResponse> {
  const run = async ({ after }: QueryRequest): Promise<QueryResponse> => {
    if (after !== undefined && after !== '') await database.untilLocalHas(after, never())
    return (await engine.execute(requestOf('read'))) as QueryResponse
  }
  if (!isStrong) return run(request)
  const read = { database, peerId: process.name, consistency: 'strong' } as const
  return (database.isSourceAt(process.name) ? atPrimary : withPermit)(read, request, never(), run)
}

function requestOf(sql: string): EngineRequest {
  return { sql, parameters: [], signal: never(), wantsPosition: true }
}

function never(): AbortSignal {
  return new AbortController().signal
}
