/**
 * Tracks the current process of each peer. A restarted process numbers its messages from the start,
 * and does not know the requests that an earlier one was working on. Frames of an earlier process
 * can still arrive after the first one of its successor, on another stream.
 */
import { createCache } from '../../../base/core/cache.ts'
import { SENDERS_MAX } from './options.ts'

/** Maximum earlier processes of a peer that are recognised. */
const ENDED_MAX = 8

interface Runs {
  current: number
  readonly ended: number[]
}

export class PeerRuns {
  readonly #peers = createCache<Runs>(SENDERS_MAX)

  /** Classifies a frame by its process. `restarted` is the first frame of a new process. */
  handleFrame(peerId: string, run: number): 'first' | 'current' | 'restarted' | 'ended' {
    const runs = this.#peers.get(peerId)
    if (runs === undefined) {
      this.#peers.set(peerId, { current: run, ended: [] })
      return 'first'
    }
    if (runs.current === run) return 'current'
    if (runs.ended.includes(run)) return 'ended'
    runs.ended.push(runs.current)
    if (runs.ended.length > ENDED_MAX) runs.ended.shift()
    runs.current = run
    return 'restarted'
  }
}
