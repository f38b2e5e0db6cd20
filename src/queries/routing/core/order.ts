/**
 * Puts the eligible copies for a query in order, and explains why the first one was chosen.
 *
 * The default strategy orders by estimated response time. Any other strategy chooses among the
 * healthy peers by its own rule. Even then, the estimates decide whether a slow local copy keeps a
 * read, and whether an overloaded node sends it to a peer that is also overloaded.
 */
import { inOrder, type Tiers, type Wanted } from './candidates.ts'
import { withFirst, type Situation } from './choice.ts'
import { estimate, measuredOf } from './estimate/estimate.ts'
import type { Measured } from './estimate/measured.ts'
import { soonest, type Field, type Soonest } from './estimate/soonest.ts'
import type { ObstacleRule } from './obstacles.ts'
import { lowest } from './strategies/choices.ts'
import { nearest } from './strategies/nearest.ts'
import type { CopyView, PeerView } from './types.ts'

export interface Contest extends Pick<ObstacleRule, 'wanted' | 'local'> {
  readonly usable: Tiers
  /**
   * A peer that must be tried first: the session's own peer, or a sick one that is due for a test.
   */
  readonly first: PeerView | undefined
  /**
   * The same peer as `first` if that is set; otherwise the peer with the query's tables in memory.
   */
  readonly warm: PeerView | undefined
}

export interface Ordered {
  /** The peers to try, in order. Empty if the read stays local, or if no peer can take it. */
  readonly chain: readonly PeerView[]
  /** A clause for the route's explanation that says why the first copy won; may be empty. */
  readonly because: string
}

export function order(contest: Contest, situation: Situation): Ordered {
  const { local, strategy, options } = situation
  const places = 1 + options.failoverMax
  const leading = (chain: readonly PeerView[], first: PeerView | undefined): readonly PeerView[] =>
    (first === undefined ? chain : withFirst(first, chain)).slice(0, places)
  const measured = measuredOf(situation)
  // Compare by identity, because a custom strategy may have the same name as the default one.
  const isDefault = strategy === nearest
  const hasChoice = bestTierOf(contest.usable, contest.wanted).length > 0
  const ranked = (): Ordered => ({
    chain: leading(byStrategy(contest, situation), contest.warm),
    because: '',
  })
  if (measured === null || (!isDefault && hasChoice && contest.local !== 'equal')) return ranked()
  const field = fieldOf(contest, situation, measured)
  if (field.preferred.length === 0) return { chain: [], because: '' }
  const found = soonest(field, situation, measured)
  const because = describe(found, field, situation)
  if (found.first.copy === local) return { chain: [], because }
  if (!isDefault && hasChoice) return ranked()
  const chain = leading(byEstimates(found, contest, situation, measured), contest.first)
  return { chain, because: chain[0] === found.first.copy ? because : '' }
}

function byEstimates(
  { first, others }: Soonest,
  { usable, wanted }: Contest,
  situation: Situation,
  measured: Measured,
): PeerView[] {
  const chain = new Set([first, ...others].map(({ copy }) => copy))
  chain.delete(situation.local)
  for (const tier of inOrder(usable, wanted)) {
    if (chain.size > situation.options.failoverMax) break
    const rest = tier.flatMap((peer) =>
      chain.has(peer) ? [] : estimate(peer, situation, measured),
    )
    for (const { copy } of rest.sort((a, b) => a.totalMs - b.totalMs)) chain.add(copy)
  }
  return [...chain] as PeerView[]
}

/**
 * Orders the peers with the configured strategy. Only the best non-empty health tier goes through
 * `rank`. Worse tiers follow by score, so that they do not advance a round-robin position.
 */
function byStrategy(
  { usable, wanted }: Contest,
  { nowMs, local: { site }, random, strategy, options }: Situation,
): PeerView[] {
  const chain: PeerView[] = []
  for (const tier of inOrder(usable, wanted)) {
    const places = 1 + options.failoverMax - chain.length
    if (tier.length === 0 || places <= 0) continue
    const indices =
      chain.length === 0
        ? strategy.rank(tier, { options, random, nowMs, site, places }).order
        : lowest(strategy.score(tier, { options, nowMs, site }), places, null)
    for (const index of indices) chain.push(tier[index] as PeerView)
  }
  return chain
}

function bestTierOf(usable: Tiers, wanted: Wanted): readonly PeerView[] {
  return inOrder(usable, wanted).find((tier) => tier.length > 0) ?? []
}

function fieldOf(contest: Contest, situation: Situation, { questionMs }: Measured): Field {
  const { local } = situation
  const { stale, degraded, overloaded } = contest.usable
  const isSound = (peer: PeerView): boolean => peer.state === 'alive' && peer.isSlowed !== true
  const preferred = new Set<CopyView>(bestTierOf(contest.usable, contest.wanted))
  // If there is a healthy peer, let slow peers compete too. Their estimates include their slowness,
  // so they get reads only when the healthy peers are very busy.
  if (contest.usable.fresh.length > 0)
    for (const peer of degraded) if (peer.status === 'healthy') preferred.add(peer)
  // Let a distant primary compete, because a read at a replica would also need a round trip to the
  // primary, to fetch its position.
  if (questionMs > 0 && contest.wanted === 'any')
    for (const peer of [...stale, ...degraded])
      if (peer.role === 'primary' && !peer.overloaded && isSound(peer)) preferred.add(peer)
  if (contest.local === 'equal' || (contest.local === 'reserve' && preferred.size === 0))
    preferred.add(local)
  // Include peers that are still marked as overloaded, but whose load has already fallen.
  for (const peer of overloaded) if (peer.isCalm === true && isSound(peer)) preferred.add(peer)
  const others: CopyView[] = [...stale, ...degraded, ...overloaded].filter(
    ({ state }) => state === 'alive',
  )
  if (contest.local === 'reserve') others.push(local)
  // Do not use a copy in a drill (a simulated overload) as a reserve. It is really fast, so it
  // would win, and the drill would move no reads.
  const heedsDrills = [...preferred].some((copy) => !copy.overloaded)
  const reserves = others.filter(
    (copy) => !preferred.has(copy) && !(heedsDrills && copy.overloaded && copy.isInDrill === true),
  )
  return { preferred: [...preferred], reserves }
}

/**
 * Returns a clause that compares the chosen copy's estimated time with that of the copy a user
 * would have expected, such as the local or a nearer one.
 */
function describe({ first, others }: Soonest, { reserves }: Field, { local }: Situation): string {
  const isSpecial = first.copy === local || reserves.includes(first.copy)
  const rival =
    others.find(({ copy }) => copy === local) ??
    others.find(
      ({ distanceMs, totalMs }) =>
        isSpecial ||
        (totalMs > first.totalMs &&
          (first.copy.role === 'primary' || distanceMs < first.distanceMs)),
    )
  if (rival === undefined) return ''
  const [firstMs, rivalMs] = [first.totalMs, rival.totalMs].map(
    (ms) => `${ms.toFixed(ms < 10 ? 1 : 0)}ms`,
  )
  const at = (copy: CopyView): string => (copy === local ? 'here' : `at ${copy.name}`)
  return `; the read should take ${firstMs} ${at(first.copy)}, against ${rivalMs} ${at(rival.copy)}`
}
