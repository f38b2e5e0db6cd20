/**
 * Before Node 24, `AbortSignal.any` may hold an `AbortSignal.timeout` weakly, and a garbage
 * collection then cancels the time limit (nodejs/node#57736).
 */
const losesTimeouts = Number.parseInt(process.versions.node, 10) < 24
const sourcesOf = new WeakMap<AbortSignal, readonly AbortSignal[]>()

/** Works as `AbortSignal.any`, and keeps time limits under every supported Node. */
export function anySignal(sources: AbortSignal[]): AbortSignal {
  // eslint-disable-next-line no-restricted-properties -- This is the one permitted call.
  const signal = AbortSignal.any(sources)
  if (losesTimeouts) sourcesOf.set(signal, sources)
  return signal
}
