/**
 * Nodes, the network between them, and what goes over it beside queries: load snapshots, datagrams
 * with digests, pings.
 */
import type { LoadSnapshot } from '../../../src/mesh/load/core/types.ts'
import type { LoadDigest } from '../../../src/mesh/membership/core/types.ts'
import type { Site } from '../../../src/queries/routing/core/types.ts'
import type { StrategyName } from '../../../src/query-protocol/core/strategy-names.ts'
import { createRandom, type Random, shuffle } from '../../../src/base/core/random.ts'
import { MeshError } from '../../../src/base/errors.ts'
import { parseNodeOptions } from '../../../src/node/config/options.ts'
import type { QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest, QueryTrailer } from '../../../src/query-protocol/wire/types.ts'
import { CpuBoundEngine } from './engines.ts'
import { type BenchEngine, SimulatedNode, type Surroundings } from './simulated-node.ts'
import { VirtualTime } from './virtual-time.ts'

export interface SimulatedMeshDeps {
  readonly seed: number
  readonly nodes: ReadonlyArray<{
    readonly site?: Site
    readonly createEngine: ((time: VirtualTime, random: Random) => BenchEngine) | null
  }>
  readonly strategy?: StrategyName
  readonly hedgeAfterMs?: number
  readonly forecast?: 'show' | 'on'
  /** Defaults to a real node's value. */
  readonly loadIntervalMs?: number
  /** False: load travels by snapshots alone, neither on answers nor on datagrams. */
  readonly digests?: boolean
  /** CPU that carrying a query to a peer costs at each of both ends. */
  readonly carryCpuMs?: number
  /** One-way delay between two sites, beyond that within a rack. */
  readonly distanceMs?: (from: Site, to: Site) => number
}

const ONE_WAY_MS = 0.25
const JITTER_MS = 0.1
/** Time until gossip has carried a snapshot to every node. */
const GOSSIP_MS = 10
const RACK: Site = { datacenter: 'default', rack: 'default' }

export class SimulatedMesh implements Surroundings {
  readonly time = new VirtualTime()
  readonly random: Random
  readonly nodes: readonly SimulatedNode[]
  readonly #byId: ReadonlyMap<string, SimulatedNode>
  readonly #hasDigests: boolean
  readonly #carryCpuMs: number
  readonly #distanceMs: (from: Site, to: Site) => number

  constructor({
    seed,
    nodes,
    strategy,
    hedgeAfterMs,
    forecast = 'show',
    loadIntervalMs,
    digests = true,
    carryCpuMs = 0,
    distanceMs = () => 0,
  }: SimulatedMeshDeps) {
    this.random = createRandom(seed)
    this.#hasDigests = digests
    this.#carryCpuMs = carryCpuMs
    this.#distanceMs = distanceMs
    const defaults = parseNodeOptions({}, '/')
    const options = {
      ...defaults,
      forecast,
      ...(strategy === undefined ? {} : { strategy }),
      ...(hedgeAfterMs === undefined ? {} : { hedgeAfterMs }),
      ...(loadIntervalMs === undefined ? {} : { loadIntervalMs }),
    }
    this.nodes = nodes.map(
      ({ site = RACK, createEngine }, index) =>
        new SimulatedNode({
          peerId: `node${index + 1}`,
          site,
          engine: createEngine?.(this.time, this.#stream()) ?? null,
          options,
          time: this.time,
          random: this.#stream(),
          surroundings: this,
        }),
    )
    this.#byId = new Map(this.nodes.map((node) => [node.peerId, node]))
    for (const node of this.nodes) {
      // Each node meets the members in its own order.
      node.meet(shuffle(this.random, [...this.nodes]))
      // Nodes are not started all at once.
      this.time.setTimer(this.random() * options.loadIntervalMs, () => {
        node.start()
      })
      this.#exchangeDatagrams(node, options.membership.probeIntervalMs)
    }
  }

  async send(
    from: SimulatedNode,
    toPeerId: string,
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const to = this.#node(toPeerId)
    this.#spend(from)
    return await new Promise<QueryResponse>((resolve, reject) => {
      const controller = new AbortController()
      let isOver = false
      const end = (): boolean => {
        if (isOver) return false
        isOver = true
        deadline.cancel()
        signal.removeEventListener('abort', onAbort)
        return true
      }
      // Like ClientQuery: the caller fails at once, and the peer cancels after the network delay.
      const stop = (error: MeshError): void => {
        if (!end()) return
        this.time.setTimer(this.#oneWayMs(from, to), () => {
          controller.abort(error)
        })
        reject(error)
      }
      const onAbort = (): void => {
        stop(new MeshError('ERR_QUERY_CANCELLED', 'the caller cancelled the query'))
      }
      signal.addEventListener('abort', onAbort)
      const deadline = this.time.setTimer(request.timeoutMs, () => {
        stop(
          new MeshError(
            'ERR_QUERY_TIMEOUT',
            `no complete answer within ${Math.round(request.timeoutMs)} ms`,
          ),
        )
      })
      this.time.setTimer(this.#oneWayMs(from, to), () => {
        this.#spend(to)
        this.#serve(to, from.peerId, request, controller.signal).then(
          (response) => {
            this.time.setTimer(this.#oneWayMs(from, to), () => {
              // Like ClientConnection: a small answer comes with its end, which carries the load.
              const load = response.trailer()?.load ?? null
              if (load !== null && this.#hasDigests && !isOver) from.handleDigest(toPeerId, load)
              if (end()) resolve(response)
            })
          },
          (error: unknown) => {
            this.time.setTimer(this.#oneWayMs(from, to), () => {
              if (end()) reject(error instanceof Error ? error : new Error(String(error)))
            })
          },
        )
      })
    })
  }

  /** Runs a baseline's query: the network delay, the engine, and the delay back. */
  async carry(from: SimulatedNode, to: SimulatedNode, work: () => Promise<void>): Promise<void> {
    if (from !== to) {
      this.#spend(from)
      await this.#pass(from, to)
      this.#spend(to)
    }
    await work()
    if (from !== to) await this.#pass(from, to)
  }

  #pass(from: SimulatedNode, to: SimulatedNode): Promise<void> {
    return new Promise((resolve) => {
      this.time.setTimer(this.#oneWayMs(from, to), resolve)
    })
  }

  /** The answering side: pulls the answer to its end, then sends it. */
  async #serve(
    node: SimulatedNode,
    fromPeerId: string,
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const response = await node.service.handle(request, {
      remote: { kind: 'peer', peerId: fromPeerId },
      signal,
    })
    const batches = []
    for await (const batch of response.batches) batches.push(batch)
    const trailer: QueryTrailer | null = response.trailer()
    return { ...response, batches: arrived(batches), trailer: () => trailer }
  }

  publish(from: SimulatedNode, snapshot: LoadSnapshot): void {
    for (const node of this.nodes)
      if (node !== from)
        this.time.setTimer(GOSSIP_MS * (0.5 + this.random()), () => {
          node.handleSnapshot(snapshot)
        })
  }

  ping(from: SimulatedNode, toPeerId: string): Promise<number> {
    const to = this.#node(toPeerId)
    const rttMs = this.#oneWayMs(from, to) + this.#oneWayMs(from, to)
    return new Promise((resolve) => {
      this.time.setTimer(rttMs, () => {
        resolve(rttMs)
      })
    })
  }

  /** SWIM's pings, in rounds: the digest rides on the ping and on its ack. */
  #exchangeDatagrams(node: SimulatedNode, intervalMs: number): void {
    let round: SimulatedNode[] = []
    const probeNext = (): void => {
      this.time.setTimer(intervalMs, probeNext)
      if (round.length === 0)
        round = shuffle(
          this.random,
          this.nodes.filter((other) => other !== node),
        )
      const to = round.pop()
      if (to === undefined) return
      const [thereMs, backMs] = [this.#oneWayMs(node, to), this.#oneWayMs(to, node)]
      const ping = node.datagramLoad
      this.time.setTimer(thereMs, () => {
        this.#tell(to, node, ping)
        const ack = to.datagramLoad
        this.time.setTimer(backMs, () => {
          this.#tell(node, to, ack)
          node.handleRtt(to.peerId, thereMs + backMs)
        })
      })
    }
    this.time.setTimer(this.random() * intervalMs, probeNext)
  }

  #tell(node: SimulatedNode, about: SimulatedNode, digest: LoadDigest): void {
    if (this.#hasDigests) node.handleDigest(about.peerId, digest)
  }

  #spend({ engine }: SimulatedNode): void {
    if (engine instanceof CpuBoundEngine) engine.spend(this.#carryCpuMs)
  }

  #node(peerId: string): SimulatedNode {
    const node = this.#byId.get(peerId)
    if (node === undefined) throw new Error(`there is no ${peerId}`)
    return node
  }

  #oneWayMs(from: SimulatedNode, to: SimulatedNode): number {
    return (
      this.#distanceMs(from.site, to.site) + ONE_WAY_MS - JITTER_MS * Math.log(1 - this.random())
    )
  }

  #stream(): Random {
    return createRandom(Math.floor(this.random() * 2 ** 32))
  }
}

async function* arrived<T>(items: readonly T[]): AsyncGenerator<T, void, void> {
  yield* items
}
