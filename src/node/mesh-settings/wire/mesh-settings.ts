/**
 * Settings of the whole mesh. Their agreed value is `SIGNATURE PAYLOAD`: the payload is a JSON
 * object `{ "value", "by", "node", "peerId", "atWallMs", "earlier" }`, and the signature, in
 * base64, is the Ed25519 signature of the node `peerId` over `reedbase-mesh-setting-v1`, the key of
 * the setting, a line break and the payload. So nobody changes a setting in the name of another
 * node, whose changes a rule `peers.settings` may allow.
 *
 * `/reedbase/mesh-settings/1.0` asks a member which settings it has. Question: `{ "version" }`, the
 * version that the member should have. Answer: `{ "version", "states": [[KEY, STATE]…] }` with the
 * settings that are not applied there. Both are JSON objects in a length-prefixed frame.
 */
import { sign } from 'node:crypto'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import {
  EARLIER_CHANGES_MAX,
  type EarlierChange,
  type SettingChange,
  type SettingRecord,
} from '../core/records.ts'
import type { SettingState } from '../core/settings.ts'
import type { AgreedValue } from '../../../coordination/coordination.ts'
import { isLabel } from '../../../base/name-forms.ts'
import {
  type Decoded,
  isCount,
  refuse,
  type RequestProtocol,
} from '../../../mesh/membership/wire/decoding.ts'
import { isSignedBy, signingKeyOf } from '../../../mesh/membership/wire/signatures.ts'
import { type Fields, fieldsOf, parseFields } from '../../../base/json-fields.ts'

export const MESH_SETTINGS_PROTOCOL = '/reedbase/mesh-settings/1.0'
/** Maximum size of a question or answer about settings. */
export const MESH_SETTINGS_BYTES_MAX = 512 << 10
/** Prefix of the agreed values that are settings. */
export const SETTING_PREFIX = 'settings/'
/** Maximum length of a setting's value. */
export const SETTING_VALUE_MAX = 16 << 10
/** Maximum size of an agreed value. Older changes are left out to stay below it. */
const agreedBytesMax = 32 << 10
const label = 'reedbase-mesh-setting-v1'

type Payload = SettingChange & Pick<SettingRecord, 'earlier'>

export interface SettingSigner {
  readonly peerId: string
  /** Returns the agreed value for a change of `key`. */
  sign(key: string, payload: Omit<Payload, 'peerId'>): string
}

export function createSettingSigner(privateKey: Ed25519PrivateKey): SettingSigner {
  const signingKey = signingKeyOf(privateKey)
  const peerId = privateKey.publicKey.toString()
  return {
    peerId,
    sign: (key, { value, by, node, atWallMs, earlier }) => {
      const textWith = (count: number): string =>
        JSON.stringify({ value, by, node, peerId, atWallMs, earlier: earlier.slice(0, count) })
      let count = earlier.length
      while (count > 0 && Buffer.byteLength(textWith(count)) > agreedBytesMax) count--
      const payload = textWith(count)
      const signature = sign(null, signedBytes(key, payload), signingKey)
      return `${signature.toString('base64')} ${payload}`
    },
  }
}

/**
 * Decodes an agreed value. The record has no PeerId if the node that it names has not signed it.
 */
export function decodeSetting({
  key: agreedKey,
  value: text,
  version,
}: AgreedValue): SettingRecord {
  const key = agreedKey.slice(SETTING_PREFIX.length)
  const at = text.indexOf(' ')
  const payload = text.slice(at + 1)
  const change = readPayload(parseFields(payload))
  const unsigned = { value: null, by: '', node: '', peerId: '', atWallMs: 0, earlier: [] }
  if (at < 0 || change === null) return { key, version, ...unsigned }
  const signature = Buffer.from(text.slice(0, at), 'base64')
  return {
    key,
    version,
    ...(isSignedBy(change.peerId, signedBytes(key, payload), signature) ? change : unsigned),
  }
}

function signedBytes(key: string, payload: string): Buffer {
  return Buffer.from(`${label}${key}\n${payload}`)
}

/** Reads a record from a file or a message. Returns null if it is malformed. */
export function readSettingRecord(value: unknown): SettingRecord | null {
  const fields = fieldsOf(value)
  const change = readPayload(fields)
  const { key, version } = fields
  return change !== null && typeof key === 'string' && isCount(version)
    ? { key, version, ...change }
    : null
}

function readPayload(fields: Fields): Payload | null {
  const { peerId, earlier } = fields
  const change = readChange(fields)
  if (change === null || typeof peerId !== 'string') return null
  const list = Array.isArray(earlier) ? (earlier as unknown[]).slice(0, EARLIER_CHANGES_MAX) : []
  return {
    ...change,
    peerId,
    earlier: list.flatMap((item): EarlierChange[] => {
      const { version } = fieldsOf(item)
      const older = readChange(fieldsOf(item))
      return older !== null && isCount(version) ? [{ version, ...older }] : []
    }),
  }
}

function readChange({ value, by, node, atWallMs }: Fields): Omit<SettingChange, 'peerId'> | null {
  const isValue = value === null || (typeof value === 'string' && value.length <= SETTING_VALUE_MAX)
  return isValue && isAccount(by) && isLabel(node) && isCount(atWallMs)
    ? { value, by, node, atWallMs }
    : null
}

/**
 * Returns whether the value can be an operator's account: a short text without control characters.
 */
export function isAccount(value: unknown): value is string {
  return typeof value === 'string' && /^\P{C}{0,64}$/u.test(value)
}

export interface SettingsAnswer {
  readonly version: number
  /** States of the settings that are not applied as agreed, by key. */
  readonly states: ReadonlyMap<string, SettingState>
}

export const SETTINGS_REQUESTS: RequestProtocol<number, SettingsAnswer> = {
  id: MESH_SETTINGS_PROTOCOL,
  bytesMax: MESH_SETTINGS_BYTES_MAX,
  question: { encode: encodeSettingsQuestion, decode: decodeSettingsQuestion },
  answer: { encode: encodeSettingsAnswer, decode: decodeSettingsAnswer },
}

export function encodeSettingsQuestion(version: number): Uint8Array {
  return Buffer.from(JSON.stringify({ version }))
}

export function decodeSettingsQuestion(bytes: Uint8Array): Decoded<number> {
  const { version } = parseFields(bytes)
  return isCount(version) ? { ok: true, value: version } : refuse('without a version')
}

export function encodeSettingsAnswer({ version, states }: SettingsAnswer): Uint8Array {
  return Buffer.from(JSON.stringify({ version, states: [...states] }))
}

/** Decodes an answer. Never throws. */
export function decodeSettingsAnswer(bytes: Uint8Array): Decoded<SettingsAnswer> {
  const { version, states } = parseFields(bytes)
  if (!isCount(version)) return refuse('without a version')
  if (!Array.isArray(states)) return refuse('without a list of states')
  const known = (states as unknown[]).flatMap((item): Array<[string, SettingState]> => {
    const [key, state] = Array.isArray(item) ? (item as unknown[]) : []
    const read = readState(fieldsOf(state))
    return typeof key === 'string' && read !== null ? [[key, read]] : []
  })
  return { ok: true, value: { version, states: new Map(known) } }
}

/** Returns null for a state that this version does not know. */
function readState({ kind, by, reason, nextStep }: Fields): SettingState | null {
  if (kind === 'restart' || kind === 'pending') return { kind }
  if (kind === 'overridden' && typeof by === 'string') return { kind, by }
  return kind === 'failed' && typeof reason === 'string' && typeof nextStep === 'string'
    ? { kind, reason, nextStep }
    : null
}
