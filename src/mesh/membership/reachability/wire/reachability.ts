/**
 * `/reedbase/reachability/1.0`: an empty request; the response is one JSON object in a
 * length-prefixed frame of at most 32 KiB. It lists the members that the answering node does not
 * reach directly: `{ "paths": [[PEERID, FINDING, MS, LOST]…], "omitted": COUNT }`, where MS is how
 * long the finding has held and LOST the probes lost in a row. Working paths are left out, so that
 * the response stays small in a mesh of any size.
 */
import { parseFields } from '../../../../base/json-fields.ts'
import type { PathFinding } from '../../core/types.ts'
import { hasPeerIdForm } from '../../../transport/cluster.ts'
import { type Decoded, isCount, refuse, type RequestProtocol } from '../../wire/decoding.ts'

export const REACHABILITY_PROTOCOL = '/reedbase/reachability/1.0'
/** Size of a reachability response. */
export const REACHABILITY_ANSWER_BYTES_MAX = 32 << 10
/** Paths in a reachability response; further ones are counted. */
export const REACHABILITY_PATHS_MAX = 128

const findings: readonly PathFinding[] = [
  'unknown',
  'direct',
  'inbound-only',
  'indirect-only',
  'stream-only',
  'none',
]

export interface DegradedPath {
  readonly peerId: string
  readonly finding: PathFinding
  /** How long the finding has held. */
  readonly forMs: number
  readonly lostInARow: number
}

export interface ReachabilityAnswer {
  readonly troubled: readonly DegradedPath[]
  /** Paths beyond `REACHABILITY_PATHS_MAX`. */
  readonly omitted: number
}

export const REACHABILITY_REQUESTS: RequestProtocol<null, ReachabilityAnswer> = {
  id: REACHABILITY_PROTOCOL,
  bytesMax: REACHABILITY_ANSWER_BYTES_MAX,
  questionBytesMax: 0,
  question: { encode: () => new Uint8Array(0), decode: () => ({ ok: true, value: null }) },
  answer: { encode: ({ troubled }) => encodeReachability(troubled), decode: decodeReachability },
}

/** Encodes the first paths and counts the rest. */
export function encodeReachability(troubled: readonly DegradedPath[]): Uint8Array {
  const paths = troubled
    .slice(0, REACHABILITY_PATHS_MAX)
    .map(({ peerId, finding, forMs, lostInARow }) => [
      peerId,
      finding,
      Math.round(forMs),
      lostInARow,
    ])
  return Buffer.from(JSON.stringify({ paths, omitted: troubled.length - paths.length }))
}

/** Never throws. */
export function decodeReachability(bytes: Uint8Array): Decoded<ReachabilityAnswer> {
  if (bytes.length > REACHABILITY_ANSWER_BYTES_MAX) return refuse('too long')
  const { paths, omitted } = parseFields(bytes)
  if (!Array.isArray(paths) || paths.length > REACHABILITY_PATHS_MAX || !isCount(omitted))
    return refuse('no list of paths')
  const troubled: DegradedPath[] = []
  for (const path of paths as readonly unknown[]) {
    const [peerId, findingName, forMs, lostInARow] = Array.isArray(path) ? (path as unknown[]) : []
    const finding = findings.find((known) => known === findingName)
    if (!hasPeerIdForm(peerId) || finding === undefined || !isCount(forMs) || !isCount(lostInARow))
      return refuse('a malformed path')
    troubled.push({ peerId, finding, forMs, lostInARow })
  }
  return { ok: true, value: { troubled, omitted } }
}
