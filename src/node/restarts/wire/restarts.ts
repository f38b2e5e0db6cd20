/**
 * `/reedbase/restart/1.0`: one question and one answer, each a JSON object in a length-prefixed
 * frame, on a stream that Noise has encrypted and authenticated.
 *
 * Questions, each answered with `{ "run", "phase", "problem", "unready" }` (NodeReport):
 * - `{ "ask": "look", "plan": ID, "by": PEER, "isUpgrade": BOOLEAN }`;
 * - `{ "ask": "restart", "plan": ID }`, which the receiver obeys only if the agreed plan says that
 *   it is its turn;
 * - `{ "ask": "away", "forMs": N }`: the sender is about to restart, and will be back;
 * - `{ "ask": "failed", "text": TEXT }`: why the sender does not start again.
 */
import type { NodeReport } from '../core/restart-machine.ts'
import {
  type Decoded,
  isCount,
  refuse,
  type RequestProtocol,
} from '../../../mesh/membership/wire/decoding.ts'
import { cleanText, isPlanId } from './restart-fields.ts'
import { encodeJson, isListOf, parseFields } from '../../../base/json-fields.ts'
import { isDatabaseName } from '../../../base/name-forms.ts'
import { hasPeerIdForm } from '../../../mesh/transport/cluster.ts'

export const RESTART_PROTOCOL = '/reedbase/restart/1.0'
/** Maximum size of a question or an answer. */
export const RESTART_MESSAGE_BYTES_MAX = 64 << 10
/** Maximum unready databases that a report names. */
export const UNREADY_MAX = 256

export type RestartQuestion =
  | {
      readonly ask: 'look'
      readonly plan: string
      /** PeerId of the node where the restart was ordered. */
      readonly by: string
      readonly isUpgrade: boolean
    }
  | { readonly ask: 'restart'; readonly plan: string }
  | { readonly ask: 'away'; readonly forMs: number }
  | { readonly ask: 'failed'; readonly text: string }

export const encodeRestartQuestion: (question: RestartQuestion) => Uint8Array = encodeJson

export const RESTART_REQUESTS: RequestProtocol<RestartQuestion, NodeReport> = {
  id: RESTART_PROTOCOL,
  timeoutMs: 2_000,
  bytesMax: RESTART_MESSAGE_BYTES_MAX,
  question: { encode: encodeRestartQuestion, decode: decodeRestartQuestion },
  answer: { encode: encodeNodeReport, decode: decodeNodeReport },
}

export function encodeNodeReport(report: NodeReport): Uint8Array {
  const unready = report.unready.slice(0, UNREADY_MAX)
  return Buffer.from(JSON.stringify({ ...report, unready }))
}

/** Decodes a question. Never throws. */
export function decodeRestartQuestion(bytes: Uint8Array): Decoded<RestartQuestion> {
  const { ask, plan, by, isUpgrade, forMs, text } = parseFields(bytes)
  if (ask === 'look' && isPlanId(plan) && hasPeerIdForm(by))
    return { ok: true, value: { ask, plan, by, isUpgrade: isUpgrade === true } }
  if (ask === 'restart' && isPlanId(plan)) return { ok: true, value: { ask, plan } }
  if (ask === 'away' && isCount(forMs)) return { ok: true, value: { ask, forMs } }
  if (ask === 'failed' && typeof text === 'string')
    return { ok: true, value: { ask, text: cleanText(text) } }
  return refuse('of an unknown kind')
}

/** Decodes a report. Never throws. */
export function decodeNodeReport(bytes: Uint8Array): Decoded<NodeReport> {
  const { run, phase, problem, unready } = parseFields(bytes)
  if (!isCount(run)) return refuse('without a run')
  if (!isListOf(unready, isDatabaseName, UNREADY_MAX)) return refuse('without a list of databases')
  return {
    ok: true,
    value: {
      run,
      phase: phase === 'busy' ? 'busy' : 'serving',
      problem: typeof problem === 'string' ? cleanText(problem) : null,
      unready,
    },
  }
}
