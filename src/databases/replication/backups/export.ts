/** Chooses the copy that an export reads, and writes its state. */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { readStandIn } from '../../../engines/files/tables/stand-ins.ts'
import type { Database } from '../../database.ts'
import { chooseSource, type PeerCopy } from '../core/choose-peers.ts'
import { bytesOf, type Files } from '../core/state.ts'
import { followError, NoStateError } from '../follow-error.ts'
import { hashOf } from '../hashes.ts'
import type { Replica } from '../replica.ts'
import { Fetcher } from '../transfer/fetcher.ts'
import type { Peers } from '../types.ts'
import { MISSED_MAX } from '../wire/messages.ts'
import { writeCopy, writeState, type NextState, type WriteOptions } from './write-state.ts'

export interface ExportDeps {
  readonly owner: Pick<Database, 'reads'>
  readonly replica: Replica | null
  readonly peers: Peers
  /** Reads the local copy, even if another is fitter. */
  readonly isLocal: boolean
  readonly clock: Clock
}

export interface Exported {
  readonly epoch: number
  readonly sequence: number
  readonly bytes: number
  /** The name of the node whose copy was read. */
  readonly from: string
  /** False if the source could not confirm that the state has every write before the export. */
  readonly isCurrent: boolean
  /** The paths of the stand-ins in the export; absent without any. */
  readonly standIns?: readonly string[]
}

const CATCH_UP_MS = 5_000

/** @throws MeshError ERR_DATABASE_PATH, ERR_DATABASE_UNKNOWN, ERR_FOLLOW, ERR_FORBIDDEN */
export async function exportDatabase(deps: ExportDeps, options: WriteOptions): Promise<Exported> {
  const { replica, peers, clock } = deps
  const { peer, isCurrent } = await chooseCopy(deps, options)
  const ended = new AbortController()
  const signal = anySignal([options.signal, ended.signal])
  const traffic = replica?.traffic ?? { sentBytes: 0, receivedBytes: 0 }
  const { database } = options
  const fetcher = new Fetcher({ database, peers, bandwidthBytes: null, traffic, signal, clock })
  const next: NextState = async (all) => {
    const question = { held: null, holdMs: 0, missed: all.slice(0, MISSED_MAX) }
    if (peer === null) return await localState(replica as Replica, question, signal)
    const answer = await fetcher.askState(peer, question)
    // A state that was being taken may have begun before the last write. The next one has not.
    const { state } = answer.freshMs < 0 ? await fetcher.askState(peer, question) : answer
    return { state, fetch: fetcher.blocksOf(state.stamp, peer) }
  }
  const from = (peer ?? peers.self).name
  try {
    const { stamp, files, description } = await writeState(next, options)
    const { epoch, sequence } = stamp
    const standIns = description.kind === 'duckdb' ? [] : standInsOf(files, options.path)
    const exported = { from, epoch, sequence, bytes: bytesOf(files), isCurrent }
    return standIns.length === 0 ? exported : { ...exported, standIns }
  } catch (error) {
    const source = replica?.positions?.refusal === null ? replica.source : null
    if (!(error instanceof NoStateError) || source === null) throw error
    const { epoch, sequence } = source.position()
    await writeCopy(source.path, options, error)
    return { from, epoch, sequence, bytes: (await stat(options.path)).size, isCurrent }
  } finally {
    ended.abort()
  }
}

function standInsOf(files: Files, root: string): string[] {
  return [...files].flatMap(([file, { size }]) => {
    const path = join(root, ...file.split('/').slice(1))
    return readStandIn(path, size) === null ? [] : path
  })
}

/** Prefers a follower, the nearest first, to spare the source. A null `peer` is the local copy. */
async function chooseCopy(
  { owner, replica, peers, isLocal }: ExportDeps,
  { database, signal }: WriteOptions,
): Promise<{ readonly peer: PeerCopy | null; readonly isCurrent: boolean }> {
  const local = replica?.follower ?? undefined
  if (isLocal && replica !== null) return { peer: null, isCurrent: local === undefined }
  // This is how an operator saves the data that a reset would discard.
  if (local?.isRefusing === true && local.served !== null) return { peer: null, isCurrent: false }
  const [nearest] = peers
    .copies()
    .filter(({ role, isUp, identity }) => role === 'follower' && isUp && identity !== null)
    .sort((a, b) => (a.roundTripMs ?? Infinity) - (b.roundTripMs ?? Infinity))
  const follower = local === undefined || local.served === null ? nearest : null
  const other = chooseSource(peers.copies(), peers.sourceInUse())
  const isOwn = replica !== null && local === undefined
  const isSource = isOwn && (replica.role === 'primary' || other?.takesWrites !== true)
  const source = isSource ? null : other?.isUp === true ? other : undefined
  if (follower !== undefined) {
    const { peerId } = follower ?? peers.self
    const limits = { withinMs: CATCH_UP_MS, signal }
    const demand = { peerId, level: 'strong', maxStalenessMs: null, after: '' } as const
    const isCurrent =
      source !== undefined && (await owner.reads.gate.until(demand, limits)) !== null
    if (isCurrent || source === undefined) return { peer: follower, isCurrent }
  }
  if (source !== undefined) return { peer: source, isCurrent: true }
  if (other !== null)
    throw followError(`${other.name}, which has ${database}, is down`, 'Start that node.')
  const unfit = peers.unfit()
  if (unfit !== null) throw followError(unfit.message, 'For PostgreSQL, use pg_dump.')
  throw new MeshError('ERR_DATABASE_UNKNOWN', `no member has files of a database ${database}`)
}

async function localState(
  replica: Replica,
  question: Parameters<Replica['answerState']>[0],
  signal: AbortSignal,
): ReturnType<NextState> {
  // A state that is being taken may have begun before the last write, and a watcher may lag.
  replica.source?.handleChange()
  await replica.source?.latest()
  const { state } = await replica.answerState(question, signal)
  const { sequence } = state.stamp
  return {
    state,
    fetch: async ({ file, index, hash }) => {
      const bytes = await replica.answerBlock(
        { file, index, hash, sequence, mayWait: false },
        signal,
      )
      return bytes !== null && hashOf(bytes) === hash ? bytes : null
    },
  }
}
