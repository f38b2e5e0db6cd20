/**
 * Decides which of two claims about a member wins (SWIM §4.2). Only the member itself issues its
 * incarnations, and a higher one outranks everything said about a lower one. Within one incarnation
 * a worse state outranks a better one:
 *
 * | arrives \ held at j | alive            | suspect          | failed           | left         |
 * |---------------------|------------------|------------------|------------------|--------------|
 * | record i (signed)   | i > j            | i > j            | i > j (ext.)     | i > j (ext.) |
 * | suspect i           | i = j            | i = j: confirms  | never            | never        |
 * | failed i            | i = j            | i = j            | never            | never        |
 * | left i (signed)     | i ≥ j            | i ≥ j            | i ≥ j            | i > j        |
 * | removed i (ext.)    | i = j            | i = j            | i = j            | i = j        |
 *
 * Extension: SWIM's Confirm is final; here a failed or left member returns with a higher
 * incarnation, because a restarted process keeps its identity.
 *
 * Extension: suspect, failed and removed are unsigned, so they count only for the very incarnation
 * whose signed record this node holds (SWIM: i ≥ j). Claims about a higher one are not remembered:
 * the record arrives by the same gossip, a member that still makes the claim repeats it, and one
 * liar could otherwise fill the table.
 */
export type HeldState = 'alive' | 'suspect' | 'failed' | 'left'
export type ClaimKind = 'record' | 'suspect' | 'failed' | 'left' | 'removed'
export type Verdict = 'accept' | 'confirm' | 'stale' | 'unproven'

export function judge(
  held: { readonly state: HeldState; readonly incarnation: number },
  claim: { readonly kind: ClaimKind; readonly incarnation: number },
): Verdict {
  if (claim.incarnation < held.incarnation) return 'stale'
  const isHigher = claim.incarnation > held.incarnation
  if (claim.kind === 'record') return isHigher ? 'accept' : 'stale'
  if (claim.kind === 'left') return isHigher || held.state !== 'left' ? 'accept' : 'stale'
  if (isHigher) return 'unproven'
  if (claim.kind === 'removed') return 'accept'
  if (held.state === 'alive') return 'accept'
  if (held.state !== 'suspect') return 'stale'
  return claim.kind === 'suspect' ? 'confirm' : 'accept'
}

/**
 * The highest incarnation that is believed: they start at unix milliseconds (2^41) and rise by
 * ones. The bound keeps a liar from exhausting exact integers.
 */
export const INCARNATION_MAX = 2 ** 52

export function isIncarnation(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= INCARNATION_MAX
}
