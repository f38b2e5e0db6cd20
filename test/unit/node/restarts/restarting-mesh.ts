/** Nodes in one process that restart each other, with agreement in memory and a virtual clock. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import type { RestartPlan } from '../../../../src/node/restarts/core/plan.ts'
import { Leases } from '../../../../src/coordination/leases/leases.ts'
import { AgreedPlan } from '../../../../src/node/restarts/agreed-plan.ts'
import { Conductor } from '../../../../src/node/restarts/conductor.ts'
import { OwnRestart, type Restarter } from '../../../../src/node/restarts/own-restart.ts'
import { planEvents } from '../../../../src/node/restarts/plan-events.ts'
import { RestartPeers } from '../../../../src/node/restarts/restart-peers.ts'
import { RollingRestarts } from '../../../../src/node/restarts/rolling-restarts.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { silentLog as log } from '../../../support/log.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'

const RAW_KEY_BYTES = 32
const STEP_MS = 100
const alphabet = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

/** Returns the PeerId of an Ed25519 key: base58 of a multihash around its protobuf. */
function peerIdOf(publicKey: KeyObject): string {
  const raw = publicKey.export({ format: 'der', type: 'spki' }).subarray(-RAW_KEY_BYTES)
  const bytes = Buffer.concat([Buffer.from('002408011220', 'hex'), raw])
  let number = BigInt(`0x${bytes.toString('hex')}`)
  let text = ''
  for (; number > 0n; number /= 58n) text = alphabet[Number(number % 58n)] + text
  return `1${text}`
}

type Answer = (from: string, bytes: Uint8Array) => Promise<Uint8Array> | Uint8Array

export class RestartingMesh {
  /** PeerIds of the nodes that agree through another group. */
  readonly rivals = new Set<string>()
  readonly clock = new VirtualClock()
  readonly agreement = new MemoryCoordination(this.clock)
  readonly nodes: RestartingNode[] = []
  /** Nodes in the order of their restarts. */
  readonly restarts: string[] = []

  async start(...names: string[]): Promise<void> {
    for (const name of names) {
      const node = new RestartingNode(this, name)
      this.nodes.push(node)
      await node.start()
    }
  }

  /** Advances the time in steps, because answers need turns of the event loop. */
  async pass(forMs: number): Promise<void> {
    for (let passedMs = 0; passedMs < forMs; passedMs += STEP_MS) {
      await this.clock.pass(STEP_MS)
      await settle(5)
    }
  }

  node(name: string): RestartingNode {
    const found = this.nodes.find((node) => node.name === name)
    if (found === undefined) throw new Error(`there is no node ${name}`)
    return found
  }
}

export class RestartingNode {
  readonly name: string
  readonly peerId: string
  readonly events: string[] = []
  readonly #key: KeyObject
  readonly #mesh: RestartingMesh
  isUp = false
  /** Duration of a restart; null for one that never ends. */
  awayMs: number | null = 2_000
  mayRestart = (_peerId: string): boolean => true
  restarter: Restarter | null = {
    upgradeCommand: () => null,
    check: () => Promise.resolve(),
    handleStopped: () => undefined,
  }
  answer: Answer = () => Promise.reject(new Error('down'))
  rolling!: RollingRestarts
  #stop: () => Promise<void> = () => Promise.resolve()

  constructor(mesh: RestartingMesh, name: string) {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519')
    this.#mesh = mesh
    this.#key = privateKey
    this.name = name
    this.peerId = peerIdOf(publicKey)
  }

  async start(): Promise<void> {
    const { clock, agreement } = this.#mesh
    const { name, peerId } = this
    const run = clock.wallMs()
    const coordination = agreement.join(peerId)
    const leases = new Leases({
      agreement: coordination,
      holder: () => ({ peerId, name }),
      clock,
      log,
    })
    const own = new OwnRestart({
      startedWallMs: run,
      dataDir: '/',
      restarter: this.restarter,
      unready: () => [],
      lendWrites: () => Promise.resolve(),
      announce: () => Promise.resolve(),
      clock,
      log,
    })
    own.onStop(() => {
      void this.#restart()
      return Promise.resolve()
    })
    const plan: AgreedPlan = new AgreedPlan({
      agreement: coordination,
      handleChanged: (next: RestartPlan | null, before) => {
        if (next !== null) this.events.push(...planEvents(next, before).map(({ reason }) => reason))
        conductor.handlePlan(next)
      },
      clock,
      log,
    })
    const peers = new RestartPeers({
      self: { peerId, run },
      mesh: {
        onRequest: (_protocol, _bytesMax, handler) => {
          this.answer = handler
          return Promise.resolve()
        },
        request: async (to, _protocol, bytes) => {
          const node = this.#mesh.nodes.find((other) => other.peerId === to)
          if (node?.isUp !== true) throw new Error('it is down')
          return await node.answer(peerId, bytes)
        },
      },
      plan,
      own,
      mayRestart: (by) => by === peerId || this.mayRestart(by),
      handleAway: () => undefined,
      handleStartFailure: (from, text) => {
        conductor.handleStartFailure(from, text)
      },
      log,
    })
    const conductor: Conductor = new Conductor({
      plan,
      leases,
      look: async (to, { id, by, isUpgrade }) =>
        await peers.ask(to, { ask: 'look', plan: id, by: by.peerId, isUpgrade }).catch(() => null),
      restart: (to, { id }) => {
        peers.ask(to, { ask: 'restart', plan: id }).catch(() => null)
      },
      isAlive: (to) => this.#mesh.nodes.some((node) => node.peerId === to && node.isUp),
      clock,
      log,
    })
    await peers.start()
    this.rolling = new RollingRestarts({
      self: { peerId, name },
      key: this.#key,
      plan,
      rivals: () => this.#mesh.rivals,
      members: () =>
        this.#mesh.nodes.map((node) => ({
          peerId: node.peerId,
          name: node.name,
          state: node.isUp ? 'alive' : 'failed',
          databases: [],
          isLeader: false,
        })),
      ask: (to, question) => peers.ask(to, question),
      clock,
    })
    this.isUp = true
    this.#stop = async () => {
      this.isUp = false
      await conductor.stop()
      plan.stop()
      await leases.stop()
    }
    await plan.read()
    conductor.handlePlan(plan.plan)
  }

  async #restart(): Promise<void> {
    this.#mesh.restarts.push(this.name)
    await this.#stop()
    if (this.awayMs !== null) this.#mesh.clock.setTimer(this.awayMs, () => void this.start())
  }

  /** Kills the node. Its lease expires. */
  kill(): void {
    this.isUp = false
    this.answer = () => Promise.reject(new Error('down'))
  }

  async stop(): Promise<void> {
    await this.#stop()
  }
}
