/** Decides whether the guides allow an error. */
import type { Statement } from './programs.ts'
import type { Servers } from './servers.ts'
import type { Moment } from './world.ts'

/** What binds a session when it sends a batch. */
export interface Standing {
  /** Since when it depends on one connection: by its statement, its block or a pin. */
  readonly heldSinceMs: number
  readonly isLocalOnly: boolean
  /** Whether it is pinned, or in a read-only block that cannot move. */
  readonly isTied: boolean
  /** Whether it has only sent `eventual` reads. */
  readonly needsNoPrimary: boolean
  /** The commits that were lost when it last got ERR_WRITE_LOST. */
  readonly knownLosses: number
}

/** ERR_TOO_STALE reaches a client as 08006, and ERR_NO_PRIMARY as 25006. */
const OF_LAG = ['40001', '08006']
const OF_NO_PRIMARY = ['25006', ...OF_LAG]
const OF_OUTAGE = ['08007', '57P01', '57P03', ...OF_NO_PRIMARY]

/** `failed` has the statements of the batch that have not run; none for a login. */
export function mayFail(
  code: string,
  failed: readonly Statement[],
  { heldSinceMs, isLocalOnly, isTied, needsNoPrimary, knownLosses }: Standing,
  sent: Moment,
  servers: Servers,
): boolean {
  const { commits, outage, replica } = servers
  if (code === 'XX001')
    return servers.all.some((one) => servers.sicknessOf(one, sent.atMs)?.kind === 'damage')
  // A position also covers the commits of others before it, so any loss may hit it.
  const losses = commits.flatMap(({ lostBy }) => lostBy ?? [])
  const carries = failed[0]?.kind === 'after'
  if (code === 'ERR_WRITE_LOST') return losses.length > (carries ? 0 : knownLosses)
  // A crash keeps the timeline, so that a lost write seems to lie in the future.
  if (code === '22023') return carries && losses.includes('crash')
  const mustGoOn = needsNoPrimary && sent.isPrimaryDown && !isTied
  if (outage.untilMs >= heldSinceMs && !mustGoOn && OF_OUTAGE.includes(code)) return true
  if (!isLocalOnly && !isTied) return false
  // The hint rules the primary out, also for a function or a block that only may write.
  if (isLocalOnly && code === '25006') return true
  const needsPrimary = failed.some(
    (one) => one.kind === 'write' || (one.kind === 'other' && one.what === 'lock'),
  )
  if (needsPrimary) return OF_NO_PRIMARY.includes(code)
  const isStillBehind = sent.all.some((one) => one.lostBy === null && !replica.log.includes(one))
  return isStillBehind && OF_LAG.includes(code)
}
