/**
 * Opens transactions across databases. The code loads at its first use, or when this node serves a
 * PostgreSQL database, whose prepared transactions need recovery.
 */
import { background } from '../../base/background.ts'
import type { Stoppable } from '../../base/closers.ts'
import { notStarted } from '../../base/errors.ts'
import { CALL_TYPE, newCounters, type TwoPhaseDeps } from './deps.ts'
import type { TwoPhase } from './two-phase.ts'
import type { LocalDoubtView } from './views.ts'

export interface TwoPhasePlane extends Stoppable {
  load(): Promise<TwoPhase>
  doubts(): LocalDoubtView[]
  counters(): object
}

export function openTwoPhase(deps: TwoPhaseDeps): TwoPhasePlane {
  const { databases, messages, queries } = deps
  const stopping = new AbortController()
  const counters = newCounters()
  let loading: Promise<TwoPhase> | null = null
  let loaded: TwoPhase | null = null
  const load = (): Promise<TwoPhase> =>
    (loading ??= import('./two-phase.ts').then(
      ({ TwoPhase }) => (loaded = new TwoPhase({ ...deps, counters, signal: stopping.signal })),
    ))
  const watch = (): void => {
    const hasServer = databases.served().some(({ local }) => local?.engine.prepared !== undefined)
    if (hasServer || loading !== null)
      background(load().then(({ recoveries }) => recoveries.wake()))
  }
  databases.listeners.add({ handleOffers: watch })
  watch()
  messages.product.handle(CALL_TYPE, async ({ from, body }) =>
    (await load()).calls.answer(from.peerId, body),
  )
  queries.service.across = {
    begin: async (...given) => (await load()).entry.begin(...given),
    step: (...given) => loaded?.entry.step(...given) ?? null,
    untilVisible: (...given) => loaded?.commits.untilVisible(...given) ?? null,
    beginBranch: async (...given) => (await load()).participants.begin(...given),
  }
  const doubts = (): LocalDoubtView[] => loaded?.recoveries.doubts() ?? []
  return {
    load,
    doubts,
    counters: () => ({ ...counters, inDoubt: doubts().reduce((sum, { count }) => sum + count, 0) }),
    stop: () => stopping.abort(notStarted('ERR_NODE_STOPPED', 'the node has stopped')),
  }
}
