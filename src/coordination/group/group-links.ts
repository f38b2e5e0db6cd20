/**
 * Carries the frames of the coordination group, and detects that a node's process has ended.
 *
 * Each stream begins with the run id of the sender's process, which is new at each start. That run
 * is over when its stream has ended and the peer's host refuses connections to its port, or another
 * run answers there. Silence proves nothing: the host may be cut off.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type { Clock } from '../../base/time/clock.ts'
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import type { PeerStreams } from '../../base/streams/streams.ts'
import type { PortProbe } from '../../mesh/transport/port-probe.ts'
import {
  CONSENSUS_PROTOCOL,
  type ConsensusFrame,
  decodeConsensusFrame,
  encodeConsensusFrame,
} from '../wire/frames.ts'
import { PeerChannels } from '../../mesh/transport/peer-channels.ts'

/** Maximum size of a frame, which may hold a whole snapshot. */
const FRAME_BYTES_MAX = 64 << 20
const QUEUED_BYTES_MAX = 64 << 20
/** Delays of the probes: a port may accept connections for a moment after the first ones broke. */
const PROBE_DELAYS_MS = [0, 10, 40, 150]
const PROBE_TIMEOUT_MS = 500

export interface GroupLinksDeps {
  readonly streams: PeerStreams
  readonly clock: Clock
  readonly log: Log
  /** Run id of this process, which is new at each start. */
  readonly run: string
  /** Returns the group of this node. Null without one: the node then only receives. */
  readonly group: () => string | null
  readonly voterId: () => string | null
  readonly addressesOf: (peerId: string) => readonly string[]
  readonly probePort: PortProbe
  readonly onFrame: (peerId: string, group: string, frame: ConsensusFrame) => void
  readonly onProcessEnded: (peerId: string, run: string) => void
  readonly onBroken: (peerId: string) => void
}

export class GroupLinks {
  readonly counters = { malformed: 0 }
  readonly #deps: GroupLinksDeps
  readonly #channels: PeerChannels
  /** Run ids of the peers that have sent a frame to this node, by PeerId. */
  readonly #runs = new Map<string, string>()

  constructor(deps: GroupLinksDeps) {
    this.#deps = deps
    this.#channels = new PeerChannels({
      ...deps,
      protocol: CONSENSUS_PROTOCOL,
      frameBytesMax: FRAME_BYTES_MAX,
      queuedBytesMax: QUEUED_BYTES_MAX,
      greeting: () => this.#encode({ kind: 'hello', run: deps.run, voter: deps.voterId() }),
      onFrame: (peerId, bytes) => this.#receive(peerId, bytes),
      onBroken: (peerId) => this.#handleBroken(peerId),
    })
  }

  async start(): Promise<void> {
    await this.#channels.start()
  }

  stop(): void {
    this.#channels.stop()
  }

  /** Returns false if the frame was dropped. */
  send(peerId: string, frame: ConsensusFrame): boolean {
    return this.#channels.send(peerId, this.#encode(frame))
  }

  /** Opens the stream to a peer before it is needed. */
  connect(peerId: string): void {
    this.#channels.connect(peerId)
  }

  /** Closes the stream to a peer that is not needed any more. */
  close(peerId: string): void {
    this.#channels.close(peerId)
  }

  #encode(frame: ConsensusFrame): Uint8Array {
    return encodeConsensusFrame(this.#deps.group() ?? NO_GROUP, frame)
  }

  #receive(peerId: string, bytes: Uint8Array): void {
    const decoded = decodeConsensusFrame(bytes)
    if (!decoded.ok) {
      this.counters.malformed++
      return
    }
    const { group, frame } = decoded.value
    if (frame === null) return
    if (frame.kind === 'hello') this.#handleRun(peerId, frame.run)
    this.#deps.onFrame(peerId, group, frame)
  }

  #handleRun(peerId: string, run: string): void {
    const former = this.#runs.get(peerId)
    this.#runs.set(peerId, run)
    if (former !== undefined && former !== run) this.#deps.onProcessEnded(peerId, former)
  }

  #handleBroken(peerId: string): void {
    this.#deps.onBroken(peerId)
    const run = this.#runs.get(peerId)
    if (run !== undefined) background(this.#probe(peerId, run))
  }

  async #probe(peerId: string, run: string): Promise<void> {
    const { probePort, addressesOf, onProcessEnded } = this.#deps
    for (const delayMs of PROBE_DELAYS_MS) {
      await delay(delayMs)
      if (this.#runs.get(peerId) !== run) return
      const found = await probePort(addressesOf(peerId), PROBE_TIMEOUT_MS)
      if (found === 'silent' || this.#runs.get(peerId) !== run) return
      if (found !== 'refused') continue
      this.#runs.delete(peerId)
      onProcessEnded(peerId, run)
      return
    }
  }
}

/** The group id in the frames of a node without a group. */
export const NO_GROUP = '0'.repeat(32)
