/** Opens the plane that joins PostgreSQL clients' sessions with the servers that are chosen. */
import type { Stoppable } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { Databases } from '../../databases/databases.ts'
import { StatementClassifier } from '../../engines/postgres/statements/classifier.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { Placement } from '../../queries/placement/placement.ts'
import type { RoutingPlane } from '../../queries/routing/open-routing.ts'
import { ServerTargets } from './server-targets.ts'

export interface ServerLinksDeps extends Pick<PlaneDeps, 'clock'> {
  readonly membership: Pick<MembershipPlane, 'self' | 'partitions'>
  readonly databases: Databases
  readonly routing: Pick<RoutingPlane, 'readTimes' | 'refusals'>
  readonly placement: Placement
}

export interface ServerLinksPlane extends Stoppable {
  readonly targets: ServerTargets
}

export function openServerLinks(deps: ServerLinksDeps): ServerLinksPlane {
  const { membership, databases, routing, placement, clock } = deps
  const classifier = new StatementClassifier()
  const targets = new ServerTargets({
    databases,
    placement,
    classifier,
    clock,
    readTimes: routing.readTimes,
    refusals: routing.refusals,
    selfPeerId: membership.self.peerId,
    partitions: membership.partitions,
  })
  return { targets, stop: () => classifier.close() }
}
