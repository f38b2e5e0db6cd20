/** Control methods of `rdb monitor` and the commands that follow events. */
import { flag, oneOf } from '../base/control/fields.ts'
import { method } from '../base/control/methods.ts'
import type { MemberEventView, MemberView } from '../mesh/membership/views.ts'
import type { Observation } from './open-observation.ts'

export interface Deps {
  readonly observation: Observation
  readonly memberViews: { list(): readonly MemberView[] }
}

export const monitoringMethods = {
  /** Streams events. With `snapshot`, the stream starts with an event for each known member. */
  events: method({ snapshot: flag }, ({ observation, memberViews }: Deps, { snapshot }, signal) =>
    observation.events.subscribe(snapshot ? memberEvents(memberViews.list()) : [], signal),
  ),
  /** Streams events, and the log lines that are at least as severe as `level`. */
  monitor: method(
    { level: oneOf(['debug', 'info', 'warn', 'error'], 'the level of a monitor') },
    ({ observation }: Deps, { level }, signal) => observation.logs.subscribe(level, signal),
  ),
}

/**
 * Describes the known members as events. Their first reporter is unknown; events of suspected and
 * failed members name the accusers.
 */
function memberEvents(members: readonly MemberView[]): MemberEventView[] {
  return members
    .filter(({ state }) => state !== 'left')
    .map((member): MemberEventView => {
      const [suspectedBy = null, ...confirmedBy] =
        member.state === 'suspect' || member.state === 'failed' ? member.suspectedBy : []
      return {
        type:
          member.state === 'failed'
            ? 'member-failed'
            : member.state === 'suspect'
              ? 'member-suspected'
              : 'member-joined',
        atWallMs: member.stateSinceWallMs,
        record: member.record,
        name: member.name,
        from: suspectedBy ?? member.name,
        reason:
          member.state === 'failed' || member.state === 'suspect'
            ? 'before this watch began'
            : member.local
              ? `is this node, ${member.state}`
              : `is a known member, ${member.state}`,
        sinceProbeMs: null,
        evidence: null,
        suspectedBy,
        confirmedBy,
        probeMs: null,
        suspicionMs: null,
      }
    })
}
