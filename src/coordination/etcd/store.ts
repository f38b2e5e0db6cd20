/** Keys, ranges and transactions of etcd in the form of its JSON gateway. */
import type { EtcdGateway } from './gateway.ts'

export interface StoredKey {
  readonly key: string
  readonly value: string
  /** Revision of the whole store at which the key was created. */
  readonly createRevision: number
  /** Revision of the whole store at which the key last changed. */
  readonly modRevision: number
}

/** A key as the gateway sends it: 64-bit numbers are text, and zeros are left out. */
interface WireKey {
  readonly key: string
  readonly value?: string
  readonly create_revision?: string
  readonly mod_revision?: string
}

interface WireRange {
  readonly kvs?: readonly WireKey[]
}

interface WireTransaction {
  readonly header: { readonly revision: string }
  readonly succeeded?: boolean
  readonly responses?: ReadonlyArray<{ readonly response_range?: WireRange }>
}

export interface TransactionResult {
  readonly revision: number
  readonly hasSucceeded: boolean
  /** Results of the reads, in the order of the request. */
  readonly ranges: ReadonlyArray<readonly StoredKey[]>
  readonly isRepeated: boolean
}

export interface Transaction {
  readonly compare: readonly object[]
  readonly success: readonly object[]
  readonly failure: readonly object[]
}

export function encodeText(text: string): string {
  return Buffer.from(text, 'utf8').toString('base64')
}

export function decodeText(text: string): string {
  return Buffer.from(text, 'base64').toString('utf8')
}

/**
 * Returns the range of all keys that start with the prefix. No UTF-8 text contains the byte 0xff.
 */
export function rangeOf(prefix: string): { readonly key: string; readonly range_end: string } {
  const end = Buffer.from(prefix, 'utf8')
  end[end.length - 1] = (end.at(-1) as number) + 1
  return { key: encodeText(prefix), range_end: end.toString('base64') }
}

function readKey(wire: WireKey): StoredKey {
  return {
    key: decodeText(wire.key),
    value: decodeText(wire.value ?? ''),
    createRevision: Number(wire.create_revision ?? 0),
    modRevision: Number(wire.mod_revision ?? 0),
  }
}

/** @throws MeshError */
export async function readRange(
  gateway: EtcdGateway,
  range: object,
  signal: AbortSignal,
): Promise<StoredKey[]> {
  const { result } = await gateway.ask<WireRange>('kv/range', range, signal)
  return (result.kvs ?? []).map(readKey)
}

/** @throws EtcdRefusal, MeshError */
export async function runTransaction(
  gateway: EtcdGateway,
  transaction: Transaction,
  signal: AbortSignal,
): Promise<TransactionResult> {
  const { results, isRepeated } = await gateway.call<WireTransaction>('kv/txn', transaction, signal)
  const { header, succeeded, responses } = results[0] as WireTransaction
  return {
    revision: Number(header.revision),
    hasSucceeded: succeeded === true,
    ranges: (responses ?? []).flatMap(({ response_range: range }) =>
      range === undefined ? [] : [(range.kvs ?? []).map(readKey)],
    ),
    isRepeated,
  }
}
