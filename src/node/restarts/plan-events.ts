/** Derives the events of a rolling restart from changes of the agreed plan, at every node. */
import type { NodeRestart, RestartPlan } from './core/plan.ts'
import type { RestartEventView } from '../../monitoring/events/views.ts'
import { formatDuration } from '../../base/core/duration-text.ts'

/** @param before the last plan that this node has seen. Steps before it are not reported */
export function planEvents(plan: RestartPlan, before: RestartPlan | null): RestartEventView[] {
  if (before?.id !== plan.id) {
    const isNew = plan.outcome === 'running' && plan.nodes.every(({ state }) => state === 'waiting')
    return isNew ? [eventOf(plan, began(plan))] : []
  }
  const steps = plan.nodes.flatMap((node, index) => {
    const earlier = before.nodes[index]
    const text = earlier?.state === node.state ? null : stepText(node, earlier, plan)
    return text === null ? [] : [eventOf(plan, { ...text, peerId: node.peerId })]
  })
  const end = before.outcome === plan.outcome ? null : endOf(plan)
  return end === null ? steps : [...steps, eventOf(plan, end)]
}

interface EventText extends Pick<RestartEventView, 'type' | 'reason'> {
  readonly peerId?: string
}

function eventOf(plan: RestartPlan, text: EventText): RestartEventView {
  const { nodes, startedWallMs, endedWallMs } = plan
  const lastWallMs = Math.max(startedWallMs, ...nodes.map(({ sinceWallMs }) => sinceWallMs ?? 0))
  return {
    peerId: null,
    ...text,
    atWallMs: endedWallMs ?? lastWallMs,
    restart: plan.id,
    restarted: countOf(plan),
    nodes: nodes.length,
  }
}

function countOf({ nodes }: RestartPlan): number {
  return nodes.filter(({ state }) => state === 'restarted').length
}

function began({ by, nodes, isUpgrade }: RestartPlan): EventText {
  const what = isUpgrade ? 'upgrade and restart' : 'restart'
  const names = nodes.map(({ name }) => name).join(', ')
  return { type: 'restart-began', reason: `${by.name} began to ${what} ${names}, one at a time` }
}

function stepText(
  { name, state, sinceWallMs, problem }: NodeRestart,
  before: NodeRestart | undefined,
  plan: RestartPlan,
): EventText | null {
  const position = `${countOf(plan) + (state === 'restarted' ? 0 : 1)} of ${plan.nodes.length}`
  if (state === 'restarting')
    return { type: 'node-restarting', reason: `${name} restarts, ${position}` }
  if (state === 'restarted' && problem !== null) return null
  if (state === 'restarted') {
    const tookMs = (sinceWallMs ?? 0) - (before?.sinceWallMs ?? sinceWallMs ?? 0)
    const took = before?.state === 'restarting' ? ` after ${formatDuration(tookMs)}` : ''
    return { type: 'node-restarted', reason: `${name} is back${took}, ${position}` }
  }
  return state === 'failed'
    ? { type: 'restart-stopped', reason: `the restart of ${name} failed: ${problem ?? ''}` }
    : null
}

/** Returns the event for the end of the plan; null if a failed node has already reported it. */
function endOf(plan: RestartPlan): EventText | null {
  const { outcome, nodes, startedWallMs, endedWallMs } = plan
  const took = formatDuration((endedWallMs ?? startedWallMs) - startedWallMs)
  if (outcome === 'done')
    return { type: 'restart-done', reason: `all ${nodes.length} nodes were restarted in ${took}` }
  return outcome === 'cancelled'
    ? {
        type: 'restart-stopped',
        reason: `the rolling restart was cancelled after ${countOf(plan)} of ${nodes.length} nodes`,
      }
    : null
}
