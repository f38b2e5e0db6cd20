/** What the lab breaks, and when writes are possible again afterwards. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Deployment } from './deployment.ts'

/** How long the lab waits at each step. */
export interface Pace {
  /** Load before anything breaks. */
  readonly beforeMs: number
  /** From the failure to its repair, or to the promotion. */
  readonly brokenMs: number
  /** Load after the repair. */
  readonly afterMs: number
}

export interface Aftermath {
  readonly writableAtMs: number
  /** Transactions that the failed primary had not sent to the promoted replica. */
  readonly unreplicated?: readonly string[]
}

export interface Run {
  readonly title: string
  /** Longest pause of writes that is accepted, from `writableAtMs` on; null if none was set. */
  readonly targetResumedMs: number | null
  /** The deployment has another primary afterwards, and serves no other run. */
  readonly isFailover?: true
  act(deployment: Deployment, pace: Pace): Promise<Aftermath>
}

const resumedMs = 1000
/** A supervisor starts a crashed node again after this time. */
const restartMs = 1000

async function failOver(deployment: Deployment, { brokenMs }: Pace): Promise<Aftermath> {
  deployment.signalServer('db1', 'SIGKILL')
  await delay(brokenMs)
  const writableAtMs = await deployment.promote('db2')
  const unreplicated = await deployment.unreplicatedTransactions('db1', 'db2')
  return { writableAtMs, unreplicated }
}

export const runs: Readonly<Record<string, Run>> = {
  'killed-replica': {
    title: 'replica killed, started again',
    targetResumedMs: null,
    act: async (deployment, { brokenMs }) => {
      const writableAtMs = Date.now()
      deployment.signalServer('db2', 'SIGKILL')
      await delay(brokenMs)
      await deployment.startServer('db2')
      return { writableAtMs }
    },
  },
  'hung-replica': {
    title: 'replica hangs, goes on',
    targetResumedMs: null,
    act: async (deployment, { brokenMs }) => {
      const writableAtMs = Date.now()
      deployment.signalServer('db2', 'SIGSTOP')
      await delay(brokenMs)
      deployment.signalServer('db2', 'SIGCONT')
      return { writableAtMs }
    },
  },
  'restarted-primary': {
    title: 'primary restarted',
    targetResumedMs: resumedMs,
    act: async (deployment) => {
      await deployment.stopServer('db1')
      return { writableAtMs: await deployment.startServer('db1') }
    },
  },
  'killed-node': {
    title: "primary's node killed, started again",
    targetResumedMs: null,
    act: async (deployment) => {
      deployment.signalNode('db1', 'SIGKILL')
      await delay(restartMs)
      await deployment.startNode('db1')
      return { writableAtMs: Date.now() }
    },
  },
  'paused-node': {
    title: "primary's node paused",
    targetResumedMs: null,
    act: async (deployment, { brokenMs }) => {
      deployment.signalNode('db1', 'SIGSTOP')
      await delay(brokenMs)
      deployment.signalNode('db1', 'SIGCONT')
      return { writableAtMs: Date.now() }
    },
  },
  'killed-client-node': {
    title: "clients' node killed",
    targetResumedMs: null,
    act: async (deployment, { brokenMs }) => {
      const writableAtMs = Date.now()
      deployment.signalNode('app', 'SIGKILL')
      await delay(brokenMs)
      await deployment.startNode('app')
      return { writableAtMs }
    },
  },
  promotion: {
    title: 'promotion, old primary dead',
    targetResumedMs: resumedMs,
    isFailover: true,
    act: failOver,
  },
  'old-primary-returns': {
    title: 'promotion, old primary returns',
    targetResumedMs: resumedMs,
    isFailover: true,
    act: async (deployment, pace) => {
      const aftermath = await failOver(deployment, pace)
      await delay(pace.brokenMs)
      await deployment.startServer('db1')
      return aftermath
    },
  },
}
