/**
 * Reports whether the time limit of the caller has passed: the signal comes from
 * `AbortSignal.timeout`, directly or through `AbortSignal.any`.
 */
export function hasTimedOut({ reason }: { readonly reason: unknown }): boolean {
  return reason instanceof Error && reason.name === 'TimeoutError'
}
