/** Opens the entry `*`, which stands for all databases of a server, and the search for them. */
import { background } from '../../base/background.ts'
import type { Stoppable } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import { parseConnectionTarget } from '../../engines/postgres/connections/connection-target.ts'
import type { DatabaseList } from '../../engines/postgres/watch/database-list.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { MemberRecord } from '../../mesh/membership/core/types.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { MessagesPlane } from '../../mesh/messages/open-messages.ts'
import type { ReceivedMessage } from '../../mesh/messages/types.ts'
import { offerIn } from '../copies/remote-copies.ts'
import type { Databases } from '../databases.ts'
import type { Engines } from '../local/open-engines.ts'
import { ALL_DATABASES, type DatabasesOptions } from '../options.ts'
import { DatabaseLookup, LOOKUP_TIMEOUT_MS } from './database-lookup.ts'
import { ServerDatabases, type DiscoveryRegistry } from './server-databases.ts'
import { DATABASE_TYPE, readFinding, type Finding } from './wire.ts'

/** The node's start waits this long for the databases. The rest open while it runs. */
const START_WAIT_MS = 10_000
/** Clients ask before their login, and must not crowd the polls out of the watch's connection. */
const QUESTIONS = { slots: 16, waitingMax: 4_096 }
/** PostgreSQL's names have at most 63 bytes, so a name that is cut to this length matches none. */
const NAME_CHARACTERS_MAX = 64
/** A sync that is under way may have missed the change. */
const SYNCS_MAX = 2

export interface DiscoveryDeps extends PlaneDeps {
  readonly options: Pick<DatabasesOptions, 'allDatabases'>
  readonly engines: Pick<Engines, 'watches'>
  readonly databases: Pick<Databases, 'get' | 'handleListed'>
  readonly membership: MembershipPlane
  readonly messages: Pick<MessagesPlane, 'product'>
}

export interface Discovery extends Stoppable {
  readonly lookup: Pick<DatabaseLookup, 'covers' | 'find' | 'hasServerRoles'>
  /** Serves the server's databases. Call it once all that are named explicitly are registered. */
  start(registry: DiscoveryRegistry): Promise<void>
  /** Takes a URL of the entry `*` with other hosts. Open databases keep their lists. */
  change(url: string): Promise<void>
}

export function openDiscovery(deps: DiscoveryDeps): Discovery {
  const { options, engines, databases, membership, messages, clock, log } = deps
  const { members, driver, permissions, self } = membership
  const entry = options.allDatabases
  const target = entry && parseConnectionTarget(entry.name, entry.path)
  // Listed servers are not offered to peers.
  const isOffered = target !== undefined && target.servers === undefined
  const questions = new Semaphore(QUESTIONS)
  const started = Promise.withResolvers<ServerDatabases | null>()
  let list: DatabaseList | null = null
  let discovered: ReadonlySet<string> = new Set()

  const findHere = async (name: string): Promise<Finding> => {
    const ask = async (): Promise<Finding | undefined> =>
      await (await started.promise)?.find(name.slice(0, NAME_CHARACTERS_MAX))
    return (questions.isFull ? null : await questions.run(ask)) ?? readFinding(null)
  }
  const announce = (system: string): void => {
    if (isOffered && members.self.record.allDatabasesOf !== system)
      driver.updateSelf({ allDatabasesOf: system })
  }
  announce('')
  if (isOffered)
    messages.product.handle(DATABASE_TYPE, async ({ from, body }: ReceivedMessage) =>
      typeof body === 'string' && permissions.allows('queries', [from.peerId])
        ? { ...(await findHere(body)) }
        : { state: 'missing' },
    )
  const hasServerRoles = target?.roles === 'server'
  return {
    lookup: new DatabaseLookup({
      hasServerRoles,
      databases,
      findHere: entry === undefined ? null : findHere,
      isUnjoined: () => membership.hasSeeds() && !members.hasHeardOfMembers,
      isDiscovered: (name) => discovered.has(name),
      peers: () =>
        members
          .members()
          .filter((member) => member.signed.record.allDatabasesOf !== undefined && isActive(member))
          .map(({ signed }) => signed.record)
          .filter(({ peerId }) => peerId !== self.peerId && membership.access.isAllowed(peerId)),
      findAt: (peer, name) => findAt(deps, peer, name.slice(0, NAME_CHARACTERS_MAX)),
      clock,
    }),
    start: async (registry) => {
      if (entry === undefined || target === undefined) return
      // The library is large, so load it only when a database needs it.
      const loaded = await import('../../engines/postgres/watch/database-list.ts')
      const watched = { database: entry.name, url: entry.path, watches: engines.watches, log }
      list = new loaded.DatabaseList(watched, clock, () => background(own.refresh()))
      const onListed = (system: string): void => {
        announce(system)
        databases.handleListed(system)
      }
      const own: ServerDatabases = new ServerDatabases({
        entry,
        hasServerRoles,
        list,
        registry,
        onListed,
        clock,
        log,
      })
      discovered = registry.discovered
      await list.change(target)
      started.resolve(own)
      await waitAtMost(clock, START_WAIT_MS, own.refresh())
    },
    change: async (url) => {
      await (await started.promise)?.setUrl(url)
      await list?.change(parseConnectionTarget(ALL_DATABASES, url))
    },
    stop: async () => {
      started.resolve(null)
      await list?.close()
    },
  }
}

async function findAt(
  { membership: { members, driver }, messages, log }: DiscoveryDeps,
  peer: MemberRecord,
  name: string,
): Promise<Finding> {
  const { peerId } = peer
  const answer = await messages.product
    .request({ peerId, name: peer.name }, DATABASE_TYPE, name, { timeoutMs: LOOKUP_TIMEOUT_MS })
    .catch((error: unknown) =>
      log.debug({ peerId, err: error }, 'a peer did not look for a database'),
    )
  const finding = readFinding(answer)
  for (let syncs = 0; syncs < SYNCS_MAX && finding.state !== 'unknown'; syncs++) {
    const isOffered = offerIn(members.member(peerId)?.signed.record ?? peer, name) !== null
    if (isOffered === (finding.state === 'served')) break
    await driver.sync(peerId)
  }
  return finding
}
