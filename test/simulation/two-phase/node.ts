/**
 * One run of a node beside one database. It drives the product's machines for commits, recovery and
 * sweeps, and reaches the simulated voters through the product's client and registers.
 */
import { MeshError } from '../../../src/base/errors.ts'
import { Listeners } from '../../../src/base/listeners.ts'
import { MachineTimer } from '../../../src/base/time/machine-timer.ts'
import { GroupClient } from '../../../src/coordination/group/group-client.ts'
import {
  Commit,
  type CommitEffect,
  type Decided,
} from '../../../src/queries/two-phase/core/commit.ts'
import { writeName } from '../../../src/queries/two-phase/core/prepared-names.ts'
import {
  type Presence,
  Recovery,
  type RecoveryEffect,
} from '../../../src/queries/two-phase/core/recovery.ts'
import { RegisterPool } from '../../../src/queries/two-phase/core/register-pool.ts'
import {
  coordinatorOf,
  LOG,
  type Outcome,
  type Register,
  type Decision,
  writeMarker,
} from '../../../src/queries/two-phase/core/registers.ts'
import { Sweep, type SweepEffect } from '../../../src/queries/two-phase/core/sweep.ts'
import { LogDecisions } from '../../../src/queries/two-phase/log-decisions.ts'
import { silentLog } from '../../support/log.ts'
import { peerOf, type SimulatedGroup } from '../consensus/group.ts'
import { type Host, Run } from '../consensus/host.ts'
import type { DecidingStore, Store, Wires } from './site.ts'

export const MESH = 'a'.repeat(12)

export interface Transfer {
  readonly id: number
  readonly databases: readonly string[]
  answer: Outcome | 'unknown'
}

export interface Site {
  readonly wires: Wires
  /** Null in runs whose transactions all have the DuckDB database. */
  readonly group: SimulatedGroup | null
  readonly nodes: Map<string, SimulatedNode>
  readonly stores: ReadonlyMap<string, Store>
  readonly vault: DecidingStore
  /** Chance that membership is wrong about a node that runs. */
  suspicionRatio: number
  /** Sweeps and pools see time pass this much faster, so that they race with everything else. */
  readonly haste: number
  newId(): string
}

interface Machine<Effect> {
  nextDeadlineMs(): number | null
  handleTimeout(nowMs: number): Effect[]
}

const orNull = (error: unknown): null => {
  if (error instanceof MeshError) return null
  throw error
}

export class SimulatedNode {
  readonly number: number
  readonly run: Run
  readonly client: GroupClient
  leader: string | null = null
  readonly #site: Site
  readonly #pool = new RegisterPool()
  readonly #agreed: LogDecisions
  readonly #useLog: () => void
  readonly #useVault: () => void

  constructor(site: Site, host: Host, database: string) {
    const { wires, group } = site
    this.#site = site
    this.number = host.number
    this.run = new Run(host, true)
    this.client = new GroupClient({
      clock: this.run,
      listeners: new Listeners(silentLog),
      leader: () => this.leader,
      voters: () => [0, 1, 2].map(peerOf),
      send: (to, number, request) => {
        const from = { peerId: peerOf(this.number), number }
        if (!this.run.isEnded)
          wires.send(() => group?.voters[Number(to.slice(1))]?.ask(from, request))
        wires.onStep(this)
        return true
      },
    })
    const { signal } = new AbortController()
    this.#agreed = new LogDecisions({
      agreement: this.client,
      group: () => '',
      newId: () => site.newId(),
      signal,
    })
    this.#useLog = this.#startSweep(LOG)
    this.#useVault = this.#startSweep('vault')
    if (database !== 'vault') this.#startRecovery(database)
  }

  /** Starts the sweeps that a later transaction would start. */
  sweep(): void {
    if (this.#site.group !== null) this.#useLog()
    if (this.#site.nodes.get('vault') === this) this.#useVault()
  }

  async transact(transfer: Transfer): Promise<void> {
    const register = await this.#begin(transfer).catch(orNull)
    if (register === null) return void (transfer.answer = 'abort')
    const { vault } = this.#site
    const { id, databases } = transfer
    const participants = databases
      .filter((one) => one !== 'vault')
      .map((database) => ({ database, store: database }))
    const marker = writeMarker({ outcome: 'commit', version: register.version, participants })
    const machine = new Commit(databases, register.decider)
    const decide = async (): Promise<Decided> =>
      register.decider === LOG
        ? ((await this.#agreed.write(register, marker)) ?? 'refused')
        : await this.#at('vault', () => vault.commit(id, register, marker))
    const ask = async (effect: CommitEffect): Promise<CommitEffect[]> => {
      if (effect.kind === 'answer') transfer.answer = effect.outcome
      else if (effect.kind === 'release') {
        if (effect.version === null) this.#pool.drop(register)
        else this.#pool.release(this.#hastyMs(), { ...register, version: effect.version })
      } else if (effect.kind === 'decide') {
        const decided = await decide().catch((error: MeshError) =>
          error.code === 'ERR_TRANSACTION_CONFLICT' ? 'refused' : 'unanswered',
        )
        return machine.handleDecided(this.run.nowMs(), decided)
      } else if (effect.kind === 'settle') {
        const decision = await this.#settle(register)
        return machine.handleSettled(this.run.nowMs(), decision)
      } else {
        const { database } = effect
        const name = writeName({ mesh: MESH, register, branch: databases.indexOf(database) })
        const work = (store: Store): void => {
          if (effect.kind === 'finish') store.finish(name, effect.outcome)
          else if (store !== vault) store.prepare(id, name)
        }
        const isDone = (await this.#at(database, work).catch(orNull)) !== null
        return effect.kind === 'prepare'
          ? machine.handlePrepared(this.run.nowMs(), database, isDone)
          : machine.handleFinished(this.run.nowMs(), database, isDone)
      }
      return []
    }
    this.#drive(machine, ask)(machine.start())
  }

  async #begin({ id, databases }: Transfer): Promise<Register> {
    const { vault, nodes } = this.#site
    const peerId = peerOf(this.number)
    for (const database of databases)
      if (database !== 'vault') await this.#at(database, ({ open }) => open.add(id))
    let register = this.#pool.take(this.#hastyMs(), databases.includes('vault') ? 'vault' : LOG)
    if (databases.includes('vault')) {
      const offered = register
      register = await this.#at('vault', () => {
        nodes.get('vault')?.sweep()
        return vault.begin(id, offered, `${peerId}.${this.#site.newId()}`)
      }).finally(() => offered !== null && this.#pool.drop(offered))
    } else this.#useLog()
    register ??= await this.#agreed.create(peerId)
    this.#pool.use(register)
    return register
  }

  #startRecovery(database: string): void {
    const store = this.#site.stores.get(database) as Store
    const machine = new Recovery(({ mesh }) => mesh === MESH)
    const ask = async (effect: RecoveryEffect): Promise<RecoveryEffect[]> => {
      if (effect.kind === 'scan')
        return machine.handleScan(this.run.nowMs(), [...store.prepared.keys()])
      const { name } = effect
      if (effect.kind === 'finish') {
        const done = await this.#at(database, () => store.finish(name, effect.outcome)).catch(
          orNull,
        )
        return machine.handleFinished(this.run.nowMs(), name, done !== null)
      }
      if (effect.kind === 'ask') {
        const presence = await this.#presence(effect.register)
        return machine.handlePresence(this.run.nowMs(), name, presence)
      }
      const decision = await this.#settle(effect.register)
      return machine.handleVerdict(this.run.nowMs(), name, decision?.verdict ?? null)
    }
    this.#drive(machine, ask)(machine.wake())
    this.#site.wires.world.notePromises()
  }

  /** Returns the function that reports a use of the commit point site. */
  #startSweep(site: string): () => void {
    const { vault } = this.#site
    const machine = new Sweep()
    const ask = async (effect: SweepEffect): Promise<SweepEffect[]> => {
      if (effect.kind === 'read') {
        const read =
          site === LOG
            ? await this.#agreed.read().catch(orNull)
            : { registers: [...vault.registers.values()] }
        return machine.handleRead(this.#hastyMs(), read?.registers ?? null)
      }
      const { register } = effect
      if (effect.kind === 'ask')
        return machine.handlePresence(register, await this.#presence(register))
      if (effect.kind === 'list') {
        const listings = effect.databases.map((database) =>
          this.#at(database, ({ prepared }) => ({
            database,
            store: database,
            names: [...prepared.keys()],
          })).catch(orNull),
        )
        return machine.handleListings(
          register,
          (await Promise.all(listings)).filter((one) => one !== null),
        )
      }
      if (site === LOG) await this.#agreed.remove(register).catch(orNull)
      else vault.remove(register)
      return []
    }
    const hasty = {
      nextDeadlineMs: () => {
        const atMs = machine.nextDeadlineMs()
        return atMs === null ? null : atMs / this.#site.haste
      },
      handleTimeout: () => machine.handleTimeout(this.#hastyMs()),
    }
    const perform = this.#drive(hasty, ask)
    return () => perform(machine.handleUse(this.#hastyMs()))
  }

  async #presence(register: Pick<Register, 'key' | 'version'>): Promise<Presence> {
    const { nodes, wires, suspicionRatio } = this.#site
    const found = [...nodes].find(([, { number }]) => peerOf(number) === coordinatorOf(register))
    if (found === undefined || found[1].run.isEnded || wires.world.chance(suspicionRatio))
      return 'left'
    const holds = await this.#at(found[0], () => {
      const node = nodes.get(found[0]) as SimulatedNode
      return node.#pool.holds(node.#hastyMs(), register)
    }).catch(orNull)
    return holds === null ? 'silent' : holds ? 'holds' : 'left'
  }

  #settle(register: Register): Promise<Decision | null> {
    const settling =
      register.decider === LOG
        ? this.#agreed.settle(register)
        : this.#at('vault', () => this.#site.vault.settle(register))
    return settling.catch(orNull)
  }

  #at<T>(database: string, work: (store: Store) => T): Promise<T> {
    const { wires, nodes, stores } = this.#site
    return wires.call(
      this,
      () => nodes.get(database) as SimulatedNode,
      () => work(stores.get(database) as Store),
    )
  }

  #hastyMs(): number {
    return this.#site.haste * this.run.nowMs()
  }

  /** Returns the function that performs effects of the machine. */
  #drive<Effect>(
    machine: Machine<Effect>,
    ask: (effect: Effect) => Promise<Effect[]>,
  ): (effects: readonly Effect[]) => void {
    const { world } = this.#site.wires
    const timer = new MachineTimer(this.run, machine, (nowMs) =>
      perform(machine.handleTimeout(nowMs)),
    )
    const perform = (effects: readonly Effect[]): void => {
      for (const effect of effects)
        if (!this.run.isEnded)
          ask(effect)
            .then(perform)
            .catch((error: unknown) => world.fail(error))
      timer.rearm()
    }
    return perform
  }
}
