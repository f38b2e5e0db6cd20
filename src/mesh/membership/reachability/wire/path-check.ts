/** `/reedbase/path-check/1.0`: an empty request; the response is a `PathCheck` as JSON. */
import { isIP } from 'node:net'
import { parseFields } from '../../../../base/json-fields.ts'
import { type Decoded, refuse, type RequestProtocol } from '../../wire/decoding.ts'

/** The findings of one node about its path to a member. */
export interface PathCheck {
  /** The IP address that NAT gives the member's packets; null if it needs no other address. */
  readonly natHost: string | null
  /** True if the member's packets arrive, but no connection to it can be opened. */
  readonly isUndialable: boolean
  readonly dropsLargeTcp: boolean
  readonly dropsLargeUdp: boolean
}

export const PATH_CHECK_REQUESTS: RequestProtocol<null, PathCheck> = {
  id: '/reedbase/path-check/1.0',
  bytesMax: 1_024,
  questionBytesMax: 0,
  timeoutMs: 4_000,
  question: { encode: () => new Uint8Array(0), decode: () => ({ ok: true, value: null }) },
  answer: { encode: (check) => Buffer.from(JSON.stringify(check)), decode: decodePathCheck },
}

function decodePathCheck(bytes: Uint8Array): Decoded<PathCheck> {
  const { natHost, isUndialable, dropsLargeTcp, dropsLargeUdp } = parseFields(bytes)
  return (natHost === null || (typeof natHost === 'string' && isIP(natHost) !== 0)) &&
    typeof isUndialable === 'boolean' &&
    typeof dropsLargeTcp === 'boolean' &&
    typeof dropsLargeUdp === 'boolean'
    ? { ok: true, value: { natHost, isUndialable, dropsLargeTcp, dropsLargeUdp } }
    : refuse('malformed')
}
