import { describe, expect, it } from 'vitest'
import type { RestartPlan } from '../../../../../src/node/restarts/core/plan.ts'
import {
  IDLE_MS_MAX,
  START_RETRY_MS,
  POLL_INTERVAL_MS,
  type NodeReport,
  type RestartEffect,
  RestartMachine,
  SETTLE_MS,
  SILENT_MS_MAX,
} from '../../../../../src/node/restarts/core/restart-machine.ts'
import { planOf } from './fixtures.ts'

/** Simulates nodes whose restarts a test controls, with the machine and its agreement. */
class Mesh {
  nowMs = 0
  plan: RestartPlan
  machine: RestartMachine
  readonly restarts: string[] = []
  readonly atMs: number[] = []
  readonly #reports = new Map<string, NodeReport | null>()
  /** Called when a node is asked to restart. By default it returns after 2 s. */
  onRestart = (peerId: string): void => {
    this.set(peerId, null)
    this.later(2_000, () => this.set(peerId, { run: this.nowMs }))
  }
  #later: Array<{ readonly atMs: number; readonly work: () => void }> = []

  constructor(plan: RestartPlan) {
    this.plan = plan
    for (const { peerId } of plan.nodes) this.set(peerId, { run: 1 })
    this.machine = this.takeOver()
  }

  /** Passes the lease to another node, which knows only the agreed plan. */
  takeOver(): RestartMachine {
    const { plan, nowMs } = this
    return (this.machine = new RestartMachine({ plan, nowMs, wallOffsetMs: 1_000_000 }))
  }

  set(peerId: string, report: Partial<NodeReport> | null): void {
    const standard = { run: 1, phase: 'serving', problem: null, unready: [] } as const
    this.#reports.set(peerId, report === null ? null : { ...standard, ...report })
  }

  later(delayMs: number, work: () => void): void {
    this.#later.push({ atMs: this.nowMs + delayMs, work })
  }

  run(forMs: number): void {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs; this.nowMs += 50) {
      const due = this.#later.filter(({ atMs }) => atMs <= this.nowMs)
      this.#later = this.#later.filter((one) => !due.includes(one))
      for (const { work } of due) work()
      if ((this.machine.nextDeadlineMs() ?? Infinity) <= this.nowMs)
        this.#perform(this.machine.handleTimeout(this.nowMs))
    }
  }

  #perform(effects: readonly RestartEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'store') {
        this.plan = effect.plan
        this.#perform(this.machine.handleStored(this.nowMs))
      } else if (effect.kind === 'restart') {
        if (this.restarts.at(-1) !== effect.peerId) {
          this.restarts.push(effect.peerId)
          this.atMs.push(this.nowMs)
        }
        this.onRestart(effect.peerId)
      } else {
        const report = this.#reports.get(effect.peerId) ?? null
        const othersDown = this.plan.nodes
          .filter(({ peerId }) => peerId !== effect.peerId && this.#reports.get(peerId) === null)
          .map(({ name }) => name)
        const finding = { report, isAlive: report !== null, othersDown }
        this.#perform(this.machine.handleReport(this.nowMs, effect.peerId, finding))
      }
    }
  }

  get states(): string[] {
    return this.plan.nodes.map(({ state }) => state)
  }
}

describe('a rolling restart', () => {
  it('restarts one node at a time, with a pause after its return', () => {
    const mesh = new Mesh(planOf(['a', 'b', 'c']))
    mesh.run(60_000)
    expect(mesh.restarts).toEqual(['peer-a', 'peer-b', 'peer-c'])
    expect(mesh.plan).toMatchObject({ outcome: 'done' })
    expect(mesh.plan.endedWallMs).toBeGreaterThan(1_000_000)
    const [a = 0, b = 0] = mesh.atMs
    expect(b - a).toBeGreaterThanOrEqual(2_000 + SETTLE_MS + 5_000)
    expect(b - a).toBeLessThan(2_000 + SETTLE_MS + 5_000 + 4 * POLL_INTERVAL_MS)
    expect(mesh.machine.nextDeadlineMs()).toBeNull()
  })

  it('agrees on the turn of a node before it asks the node', () => {
    const machine = new RestartMachine({ plan: planOf(['a']), nowMs: 0, wallOffsetMs: 0 })
    expect(machine.handleTimeout(0)).toEqual([{ kind: 'look', peerId: 'peer-a' }])
    const report = { run: 7, phase: 'serving', problem: null, unready: ['old'] } as const
    const finding = { report, isAlive: true, othersDown: [] }
    const [store, ...others] = machine.handleReport(10, 'peer-a', finding)
    expect(others).toEqual([])
    expect(store).toMatchObject({
      kind: 'store',
      plan: { nodes: [{ state: 'restarting', run: 7, unready: ['old'], sinceWallMs: 10 }] },
    })
    expect(machine.nextDeadlineMs()).toBeNull()
    expect(machine.handleReport(20, 'peer-a', finding)).toEqual([])
    expect(machine.handleStored(30)).toEqual([{ kind: 'restart', peerId: 'peer-a' }])
  })

  it('stops at the first node that stays down', () => {
    const mesh = new Mesh(planOf(['a', 'b']))
    mesh.onRestart = (peerId) => mesh.set(peerId, null)
    mesh.run(59_000)
    expect(mesh.states).toEqual(['restarting', 'waiting'])
    mesh.run(3_000)
    expect(mesh.states).toEqual(['failed', 'waiting'])
    expect(mesh.plan).toMatchObject({
      outcome: 'stopped',
      nodes: [{ problem: 'it was not back after 60 s: it does not answer' }, {}],
    })
    mesh.run(60_000)
    expect(mesh.restarts).toEqual(['peer-a'])
  })

  it('restarts no node while another one of the plan is down', () => {
    const mesh = new Mesh(planOf(['a', 'b', 'c']))
    mesh.later(1_000, () => mesh.set('peer-c', null))
    // The pause after the first node is over by then.
    mesh.run(12_000)
    expect(mesh.states).toEqual(['restarted', 'waiting', 'waiting'])
    mesh.set('peer-c', { run: 1 })
    mesh.run(1_000)
    expect(mesh.states).toEqual(['restarted', 'restarting', 'waiting'])
    mesh.set('peer-a', null)
    mesh.run(SILENT_MS_MAX + 12_000)
    expect(mesh.restarts).toEqual(['peer-a', 'peer-b'])
    expect(mesh.plan).toMatchObject({
      outcome: 'stopped',
      nodes: [{}, {}, { problem: 'a went down before its turn, so it was left as it is' }],
    })
  })

  it('waits for the databases that answered before, and only for those', () => {
    const mesh = new Mesh(planOf(['a', 'b']))
    mesh.set('peer-a', { run: 1, unready: ['broken'] })
    mesh.onRestart = () => mesh.set('peer-a', { run: 2, unready: ['broken', 'shop'] })
    mesh.run(20_000)
    expect(mesh.states).toEqual(['restarting', 'waiting'])
    mesh.set('peer-a', { run: 2, unready: ['broken'] })
    mesh.run(SETTLE_MS + 1_000)
    expect(mesh.states).toEqual(['restarted', 'waiting'])
  })

  it('names the database that does not come back', () => {
    const mesh = new Mesh(planOf(['a']))
    mesh.onRestart = () => mesh.set('peer-a', { run: 2, unready: ['shop'] })
    mesh.run(70_000)
    expect(mesh.plan.nodes[0]?.problem).toContain('its database shop does not')
  })

  it('does not count a node as returned while its process keeps ending', () => {
    const mesh = new Mesh(planOf(['a', 'b']))
    mesh.onRestart = () => undefined
    const crash = (): void => {
      mesh.set('peer-a', { run: mesh.nowMs })
      mesh.later(SETTLE_MS / 2, () => mesh.set('peer-a', null))
      mesh.later(SETTLE_MS, crash)
    }
    mesh.later(500, crash)
    mesh.run(70_000)
    expect(mesh.states).toEqual(['failed', 'waiting'])
  })

  it('gives a node all the time that its upgrade and its last queries take', () => {
    const mesh = new Mesh(planOf(['a'], { isUpgrade: true }))
    mesh.onRestart = () => mesh.set('peer-a', { run: 1, phase: 'busy' })
    mesh.run(600_000)
    expect(mesh.states).toEqual(['restarting'])
    mesh.set('peer-a', { run: 2 })
    mesh.run(SETTLE_MS + 1_000)
    expect(mesh.plan.outcome).toBe('done')
  })

  it.each([
    ['cannot restart', 'waiting', 'it runs inside a program'],
    ['failed to upgrade', 'restarting', 'the upgrade command failed (exit code 1)'],
  ])('stops at a node that %s, with its reason', (_what, when, problem) => {
    const mesh = new Mesh(planOf(['a', 'b']))
    if (when === 'waiting') mesh.set('peer-a', { problem })
    else mesh.onRestart = () => mesh.set('peer-a', { problem })
    mesh.run(5_000)
    expect(mesh.plan).toMatchObject({ outcome: 'stopped', nodes: [{ problem }, {}] })
    expect(mesh.restarts).toEqual(when === 'waiting' ? [] : ['peer-a'])
  })

  it('does not restart a node that does not answer before its turn', () => {
    const mesh = new Mesh(planOf(['a']))
    mesh.set('peer-a', null)
    mesh.run(SILENT_MS_MAX - 1_000)
    expect(mesh.states).toEqual(['waiting'])
    mesh.run(2_000)
    expect(mesh.plan.nodes[0]?.problem).toContain('left as it is')
    expect(mesh.restarts).toEqual([])
  })

  it('gives the reason why a node did not start, if the node has reported it', () => {
    const mesh = new Mesh(planOf(['a']))
    mesh.onRestart = () => {
      mesh.set('peer-a', null)
      mesh.later(1_000, () => mesh.machine.handleStartFailure(mesh.nowMs, 'peer-a', 'port in use'))
    }
    mesh.run(START_RETRY_MS + 3_000)
    expect(mesh.plan.nodes[0]?.problem).toBe('it did not start again: port in use')
  })

  it('goes on at another node, without restarting any node twice', () => {
    const mesh = new Mesh(planOf(['a', 'b', 'c']))
    for (let turn = 0; turn < 300 && mesh.plan.outcome === 'running'; turn++) {
      mesh.run(turn % 7 === 0 ? 1_500 : 6_500)
      mesh.takeOver()
    }
    expect(mesh.plan.outcome).toBe('done')
    expect(mesh.restarts).toEqual(['peer-a', 'peer-b', 'peer-c'])
  })

  it('stops at a node that never begins to restart', () => {
    const mesh = new Mesh(planOf(['a', 'b']))
    mesh.onRestart = () => undefined
    mesh.run(IDLE_MS_MAX - 1_000)
    expect(mesh.states).toEqual(['restarting', 'waiting'])
    mesh.run(2_000)
    expect(mesh.states).toEqual(['failed', 'waiting'])
    expect(mesh.plan.nodes[0]?.problem).toContain('not begun to restart within 30 s')
  })

  it('need not restart a node that has started since the order, unless it is an upgrade', () => {
    for (const isUpgrade of [false, true]) {
      const mesh = new Mesh(planOf(['a', 'b'], { isUpgrade, pauseMs: 1 }))
      mesh.set('peer-a', { run: mesh.plan.startedWallMs + 1 })
      mesh.run(10_000)
      expect(mesh.restarts).toEqual(isUpgrade ? [] : ['peer-b'])
      expect(mesh.plan.outcome).toBe(isUpgrade ? 'stopped' : 'done')
    }
  })

  it('repeats a request that was lost', () => {
    const mesh = new Mesh(planOf(['a']))
    let asked = 0
    const restart = mesh.onRestart
    mesh.onRestart = (peerId) => {
      if (++asked === 3) restart(peerId)
    }
    mesh.run(10_000)
    expect([asked, mesh.plan.outcome]).toEqual([3, 'done'])
  })
})

it('leaves out an application node that has gone before its turn', () => {
  const plan = planOf(['app', 'db'])
  const machine = new RestartMachine({ plan, nowMs: 0, wallOffsetMs: 0 })
  const finding = { report: null, isAlive: false, othersDown: [], hasDeparted: true }
  expect(machine.handleReport(0, plan.nodes[0]?.peerId ?? '', finding)).toMatchObject([
    {
      kind: 'store',
      plan: {
        outcome: 'running',
        nodes: [{ problem: 'it left before its turn' }, { state: 'waiting' }],
      },
    },
  ])
})
