/**
 * Encodes the plan of a rolling restart as the agreed value `reedbase/restart`: a JSON object with
 * the signature of the node where it was ordered. The signature covers everything that must not
 * change while other nodes carry out the restart.
 */
import { type KeyObject, sign } from 'node:crypto'
import type { NodeRestart, RestartPlan } from '../core/plan.ts'
import { cleanShownName, isDatabaseName } from '../../../base/name-forms.ts'
import { isCount } from '../../../mesh/membership/wire/decoding.ts'
import { isSignedBy } from '../../../mesh/membership/wire/signatures.ts'
import { cleanText, isPlanId } from './restart-fields.ts'
import { fieldsOf, isListOf, parseFields } from '../../../base/json-fields.ts'
import { UNREADY_MAX } from './restarts.ts'
import { hasPeerIdForm } from '../../../mesh/transport/cluster.ts'

/** Key of the agreed plan, and name of the lease for the node that carries it out. */
export const RESTART_KEY = 'reedbase/restart'
/** Maximum nodes in a plan. */
export const RESTART_NODES_MAX = 1_000

export function signRestart(plan: Omit<RestartPlan, 'signature'>, key: KeyObject): RestartPlan {
  return { ...plan, signature: sign(null, orderOf(plan), key).toString('hex') }
}

/** Returns whether the plan is signed by the node that it names. */
export function isGenuine(plan: RestartPlan): boolean {
  return isSignedBy(plan.by.peerId, orderOf(plan), Buffer.from(plan.signature, 'hex'))
}

function orderOf({ id, startedWallMs, isUpgrade, nodes }: Omit<RestartPlan, 'signature'>): Buffer {
  const peerIds = nodes.map(({ peerId }) => peerId)
  const order = ['reedbase-restart-v1', id, startedWallMs, isUpgrade, ...peerIds]
  return Buffer.from(order.join('\n'))
}

export function encodeRestartPlan(plan: RestartPlan): string {
  // Write only the names of waiting nodes: most nodes of a large plan wait.
  const nodes = plan.nodes.map(({ peerId, name, state, ...rest }) =>
    state === 'waiting' ? { peerId, name } : { peerId, name, state, ...rest },
  )
  return JSON.stringify({ ...plan, nodes })
}

/** Returns null for a value that no node of this version writes. */
export function decodeRestartPlan(text: string): RestartPlan | null {
  const { id, by, signature, startedWallMs, endedWallMs, pauseMs, awayMsMax, isUpgrade, ...rest } =
    parseFields(text)
  const { peerId, name } = fieldsOf(by)
  const outcome = (['running', 'done', 'stopped', 'cancelled'] as const).find(
    (known) => known === rest['outcome'],
  )
  const given = rest['nodes']
  if (!Array.isArray(given) || given.length > RESTART_NODES_MAX) return null
  const nodes = given.map(readNode).filter((node) => node !== null)
  const isValid =
    nodes.length === given.length &&
    isPlanId(id) &&
    hasPeerIdForm(peerId) &&
    isName(name) &&
    isSignature(signature) &&
    isCount(startedWallMs) &&
    (endedWallMs === null || isCount(endedWallMs)) &&
    isCount(pauseMs) &&
    isCount(awayMsMax) &&
    outcome !== undefined
  return isValid
    ? {
        id,
        by: { peerId, name },
        signature,
        startedWallMs,
        endedWallMs,
        pauseMs,
        awayMsMax,
        isUpgrade: isUpgrade === true,
        nodes,
        outcome,
      }
    : null
}

function readNode(value: unknown): NodeRestart | null {
  const fields = fieldsOf(value)
  const { peerId, name, sinceWallMs = null, run = null, unready = [], problem = null } = fields
  const state = (['waiting', 'restarting', 'restarted', 'failed'] as const).find(
    (known) => known === (fields['state'] ?? 'waiting'),
  )
  const isValid =
    hasPeerIdForm(peerId) &&
    isName(name) &&
    state !== undefined &&
    (sinceWallMs === null || isCount(sinceWallMs)) &&
    (run === null || isCount(run)) &&
    isListOf(unready, isDatabaseName, UNREADY_MAX) &&
    (problem === null || typeof problem === 'string')
  return isValid
    ? {
        peerId,
        name,
        state,
        sinceWallMs,
        run,
        unready,
        problem: problem === null ? null : cleanText(problem),
      }
    : null
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && cleanShownName(value) === value
}

function isSignature(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{128}$/.test(value)
}
