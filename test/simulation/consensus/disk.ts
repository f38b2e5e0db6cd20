/**
 * A disk that is slow, fails, and loses unsynced data when its host crashes. It stores the same
 * bytes as a real one: a crash may leave half of the last write.
 */
import type { ConsensusEffect, SavedState } from '../../../src/coordination/raft/core/types.ts'
import type { VoterDisk } from '../../../src/coordination/raft/consensus-driver.ts'
import { encodeSave, readLog } from '../../../src/coordination/wire/log.ts'
import type { Run } from './host.ts'
import type { World } from './world.ts'

type SaveEffect = Extract<ConsensusEffect, { readonly kind: 'save' }>

export class SimulatedDisk {
  /** Limits for the time of one write with its sync. */
  latencyMs = { min: 0.1, max: 2 }
  isFailing = false
  /** Called once, when the next vote is on disk and its candidate may learn of it. */
  onVote: ((candidate: string) => void) | null = null
  readonly #world: World
  /** Saves that survive a crash, from the latest snapshot on. */
  #synced: SaveEffect[] = []
  #underWay: readonly SaveEffect[] = []
  /** Half of a save, after the synced ones. */
  #tornBytes: Uint8Array = new Uint8Array()

  constructor(world: World, first: SavedState) {
    this.#world = world
    this.#synced = [{ kind: 'save', number: 0, ...first }]
  }

  /** Returns the disk for one run of a program. */
  openFor(run: Run): VoterDisk {
    return {
      save: (saves, done) => {
        this.#underWay = saves
        const { min, max } = this.latencyMs
        this.#world.after(this.#world.between(min, max), () => {
          // Ignore a write that a crash has ended.
          if (this.#underWay !== saves) return
          if (this.isFailing) {
            this.#tear()
            run.arrive(() => done(new Error('EIO: i/o error, fsync')))
            return
          }
          this.#underWay = []
          this.#keep(saves)
          run.arrive(() => done(null))
          const candidate = saves.findLast(({ ballot }) => ballot !== null)?.ballot?.votedFor
          if (typeof candidate === 'string') this.#voted(candidate)
        })
      },
    }
  }

  /** Simulates a power failure of the host. */
  crash(): void {
    this.#tear()
  }

  /** Returns the state that the next run of the program reads. */
  read(): SavedState {
    const read = readLog(Buffer.concat([...this.#synced.map(encodeSave), this.#tornBytes]))
    this.#tornBytes = new Uint8Array()
    if (read.kind === 'damaged' || read.state === null)
      throw new Error(`a voter's disk cannot be read: ${JSON.stringify(read)}`)
    return read.state
  }

  #voted(candidate: string): void {
    const { onVote } = this
    this.onVote = null
    onVote?.(candidate)
  }

  /** Keeps an unsynced write up to a random byte, as a crash may do. */
  #tear(): void {
    const written = this.#underWay
    this.#underWay = []
    if (written.length === 0) return
    const pieces = written.map(encodeSave)
    const bytes = pieces.reduce((sum, { length }) => sum + length, 0)
    let left = Math.floor(this.#world.random() * (bytes + 1))
    for (const [at, piece] of pieces.entries()) {
      if (left < piece.length) {
        this.#tornBytes = piece.subarray(0, left)
        return
      }
      left -= piece.length
      this.#keep(written.slice(at, at + 1))
    }
  }

  #keep(saves: readonly SaveEffect[]): void {
    for (const save of saves) {
      if (save.snapshot !== null) this.#synced = []
      this.#synced.push(save)
    }
  }
}
