/** Hosts that call one another over a faulty network, and the databases on them. */
import { MeshError } from '../../../src/base/errors.ts'
import {
  abortMarker,
  judge,
  type Outcome,
  type Register,
  type Decision,
  type StoredRegister,
} from '../../../src/queries/two-phase/core/registers.ts'
import type { Run } from '../consensus/host.ts'
import type { World } from '../consensus/world.ts'

export interface Process {
  readonly number: number
  readonly run: Run
}

const CALL_TIMEOUT_MS = 1_000

export class Wires {
  readonly world: World
  /** Chances that a message is lost, and that it arrives after its sender has given up. */
  lossRatio = 0
  lateRatio = 0
  /** Longest delay of the other messages. */
  delayMsMax = 5
  /** Called before and after each step of a process, which it may kill. */
  onStep: (process: Process) => void = () => undefined

  constructor(world: World) {
    this.world = world
  }

  send(deliver: () => void): void {
    const { world } = this
    if (world.chance(this.lossRatio)) return
    const isLate = world.chance(this.lateRatio)
    world.after(world.between(0.1, isLate ? 8_000 : this.delayMsMax), deliver)
  }

  /** Runs work at the process that `to` returns on arrival. Rejects if no answer comes in time. */
  call<T>(from: Process, to: () => Process, work: () => T): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const { run } = from
    const timer = run.setTimer(CALL_TIMEOUT_MS, () =>
      reject(new MeshError('ERR_PEER_UNREACHABLE', 'no answer')),
    )
    const answer = (settle: () => void): void =>
      this.send(() => run.arrive(() => (timer.cancel(), settle())))
    const serve = (target: Process): void => {
      this.onStep(target)
      if (target.run.isEnded) return
      try {
        const result = work()
        this.onStep(target)
        target.run.arrive(() => answer(() => resolve(result)))
      } catch (error) {
        if (error instanceof MeshError) answer(() => reject(error))
        else this.world.fail(error)
      }
    }
    if (!run.isEnded) this.send(() => to().run.arrive(() => serve(to())))
    this.onStep(from)
    return promise
  }
}

/** The transactions of a database, by their number. */
export class Store {
  /** Lost in a crash. */
  readonly open = new Set<number>()
  readonly prepared = new Map<string, number>()
  readonly committed = new Set<number>()

  prepare(transaction: number, name: string): void {
    if (!this.open.delete(transaction) || this.prepared.has(name)) throw lostError()
    this.prepared.set(name, transaction)
  }

  finish(name: string, outcome: Outcome): void {
    const transaction = this.prepared.get(name)
    this.prepared.delete(name)
    if (transaction !== undefined && outcome === 'commit') this.committed.add(transaction)
  }
}

/** A DuckDB database, in which each method is one transaction. */
export class DecidingStore extends Store {
  readonly registers = new Map<string, StoredRegister>()
  identity = 'd'.repeat(12)
  floor = 0
  /** The database was replaced or restored, and takes no further transactions. */
  isDamaged = false

  /** Begins a branch, and returns its register. */
  begin(transaction: number, offered: Register | null, newKey: string): Register {
    if (this.isDamaged) throw lostError()
    this.open.add(transaction)
    if (offered !== null && this.#has(offered)) return offered
    const version = this.floor + 1
    this.registers.set(newKey, { key: newKey, version, value: '' })
    return { decider: 'vault', identity: this.identity, key: newKey, version }
  }

  commit(transaction: number, register: Register, marker: string): number {
    if (!this.open.delete(transaction) || !this.#has(register)) throw lostError()
    this.committed.add(transaction)
    return this.#write(register, marker)
  }

  settle(register: Register): Decision {
    const { identity, floor } = this
    const found = judge(register, { identity, floor, registers: [...this.registers.values()] })
    return found ?? { verdict: 'abort', version: this.#write(register, abortMarker(register)) }
  }

  remove(register: StoredRegister): void {
    if (!this.#has(register)) return
    this.registers.delete(register.key)
    this.floor = Math.max(this.floor, register.version)
  }

  /** Loses all registers. `committed` stays, as the record of what was decided. */
  damage(how: 'replaced' | 'restored'): void {
    this.isDamaged = true
    this.registers.clear()
    this.open.clear()
    if (how === 'replaced') this.identity = 'e'.repeat(12)
    this.floor = how === 'replaced' ? 1_000 : 0
  }

  #has({ key, version }: Pick<Register, 'key' | 'version'>): boolean {
    return this.registers.get(key)?.version === version
  }

  #write({ key, version }: Register, value: string): number {
    this.registers.set(key, { key, version: version + 1, value })
    return version + 1
  }
}

function lostError(): MeshError {
  return new MeshError('ERR_TRANSACTION_CONFLICT', 'the transaction is gone')
}
