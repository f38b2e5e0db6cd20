/**
 * The claim with which a running process defends its identity against a second process.
 *
 * The claim is signed with the identity key, and it names the run of the second process. So it
 * proves to that process that its twin is running now, and no peer can forge or replay a claim.
 */
import type { PrivateKey } from '@libp2p/interface'

export const CLAIM_PROTOCOL = '/reedbase/identity/1.0'
export const CLAIM_BYTES_MAX = 1_024
export const RUN_LENGTH = 32

const EPOCH_DIGITS = 12
const SIGNATURE_BYTES = 64
const LABEL = Buffer.from('reedbase-identity-claim-v1')
const RUN_FORM = /^[0-9a-f]{32}$/

export interface Claim {
  /** The run of the process that makes the claim. */
  readonly run: string
  /** The run of the second process. */
  readonly against: string
  /** How long the claiming process has been part of the mesh; null if it is cut off. */
  readonly connectedMs: number | null
  /** The `host:port` at which the claiming process listens. */
  readonly address: string
}

/** Names one start of a process. The name of a later start sorts after that of an earlier start. */
export function runOf(epoch: number, tenRandomBytes: Buffer): string {
  return epoch.toString(16).padStart(EPOCH_DIGITS, '0') + tenRandomBytes.toString('hex')
}

/** Returns the `datagramEpoch` that the member record of this run has. */
export function epochOf(run: string): number {
  return Number.parseInt(run.slice(0, EPOCH_DIGITS), 16)
}

export function isRun(text: string): boolean {
  return RUN_FORM.test(text)
}

export async function signClaim(key: PrivateKey, claim: Claim): Promise<Uint8Array> {
  const json = Buffer.from(JSON.stringify(claim))
  return Buffer.concat([await key.sign(Buffer.concat([LABEL, json])), json])
}

/** Returns null unless the claim was signed with this key. */
export async function readClaim(key: PrivateKey, bytes: Uint8Array): Promise<Claim | null> {
  if (bytes.length <= SIGNATURE_BYTES) return null
  const [signature, json] = [bytes.subarray(0, SIGNATURE_BYTES), bytes.subarray(SIGNATURE_BYTES)]
  if (!(await key.publicKey.verify(Buffer.concat([LABEL, json]), signature))) return null
  // Only a process with this node's own key can have written these bytes.
  return JSON.parse(Buffer.from(json).toString()) as Claim
}

/** Two processes whose connections differ by less than this in age count as equally old. */
const TIE_MS = 1_000

/**
 * Whether a process gives up its identity. The process that has been connected to the mesh for
 * longer keeps the identity. In a tie, the process that started first keeps it.
 */
export function yieldsTo(own: Pick<Claim, 'run' | 'connectedMs'>, rival: Claim): boolean {
  const ageOf = (connectedMs: number | null): number => connectedMs ?? -3 * TIE_MS
  const rivalLeadMs = ageOf(rival.connectedMs) - ageOf(own.connectedMs)
  return rivalLeadMs > (own.run > rival.run ? -TIE_MS : TIE_MS)
}
