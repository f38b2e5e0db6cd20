/**
 * The agreed log on disk: a file of consecutive saves. Each save is on disk before the next one is
 * written, so a crash can only cut off the last one. Messages that depend on that one were never
 * sent.
 *
 * A save has a head of 12 bytes: the marker `RBL1`, the length of the content, and the CRC-32 of
 * length and content, both big-endian. The content is a `Save` of coordination.proto.
 */
import { crc32 } from 'node:zlib'
import type { Ballot, Entry, SavedState, Snapshot, Save } from '../raft/core/types.ts'
import { contain } from '../../mesh/membership/wire/decoding.ts'
import * as wire from './generated/coordination.ts'
import {
  counted,
  entryFromWire,
  entryToWire,
  snapshotFromWire,
  snapshotToWire,
} from './consensus.ts'

const marker = Buffer.from('RBL1')
const headBytes = 12

export type ReadLog =
  | {
      readonly kind: 'whole'
      /** The state after the last complete save; null if there is none. */
      readonly state: SavedState | null
      /** Length of all complete saves. Truncate the file to it before writing the next one. */
      readonly bytes: number
    }
  /** Data that was on disk is lost. This copy must not vote again. */
  | { readonly kind: 'damaged'; readonly atByte: number; readonly reason: string }

export function encodeSave({ ballot, snapshot, entries }: Save): Uint8Array {
  const message: Partial<wire.Save> = { entries: entries.map(entryToWire) }
  if (ballot !== null) {
    const { term, votedFor } = ballot
    message.ballot = votedFor === null ? { term } : { term, votedFor }
  }
  if (snapshot !== null) message.snapshot = snapshotToWire(snapshot)
  const content = wire.Save.encode(message)
  const bytes = Buffer.allocUnsafe(headBytes + content.length)
  marker.copy(bytes)
  bytes.writeUInt32BE(content.length, 4)
  bytes.set(content, headBytes)
  bytes.writeUInt32BE(checksum(bytes), 8)
  return bytes
}

/**
 * Joins saves that are written together. A single save is on disk completely or not at all, but a
 * crash in the middle of a longer write may keep its end and lose its beginning.
 */
export function joinSaves(saves: readonly Save[]): Save {
  const start = Math.max(
    0,
    saves.findLastIndex(({ snapshot }) => snapshot !== null),
  )
  return {
    ballot: saves.findLast(({ ballot }) => ballot !== null)?.ballot ?? null,
    snapshot: saves[start]?.snapshot ?? null,
    entries: saves.slice(start).flatMap(({ entries }) => entries),
  }
}

/** Reads a whole log file. */
export function readLog(file: Uint8Array): ReadLog {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length)
  const log = new LogReplay()
  let at = 0
  while (at < bytes.length) {
    const end = endOfSave(bytes, at)
    if (end === null) {
      // An incomplete save is an error if a complete one follows; otherwise the last save was cut
      // off.
      for (let next = at; (next = bytes.indexOf(marker, next + 1)) >= 0;)
        if (endOfSave(bytes, next) !== null)
          return { kind: 'damaged', atByte: at, reason: 'a save has a wrong checksum' }
      break
    }
    const content = bytes.subarray(at + headBytes, end)
    const read = contain(() => log.add(saveFromWire(wire.Save.decode(content))))
    if (!read.ok) return { kind: 'damaged', atByte: at, reason: read.reason }
    at = end
  }
  return { kind: 'whole', state: log.state(), bytes: at }
}

/** Returns the end of the complete save that begins at `at`; null if there is none. */
function endOfSave(bytes: Buffer, at: number): number | null {
  if (at + headBytes > bytes.length || bytes.compare(marker, 0, 4, at, at + 4) !== 0) return null
  const end = at + headBytes + bytes.readUInt32BE(at + 4)
  if (end > bytes.length) return null
  return checksum(bytes.subarray(at, end)) === bytes.readUInt32BE(at + 8) ? end : null
}

/** Computes the checksum of the length and the content. */
function checksum(save: Buffer): number {
  return crc32(save.subarray(headBytes), crc32(save.subarray(4, 8)))
}

function saveFromWire({ ballot, snapshot, entries }: wire.Save): Save {
  return {
    ballot:
      ballot === undefined
        ? null
        : { term: counted(ballot.term, 'a term'), votedFor: ballot.votedFor ?? null },
    snapshot: snapshot === undefined ? null : snapshotFromWire(snapshot),
    entries: entries.map(entryFromWire),
  }
}

/** Applies saves in order, to rebuild the log that consensus had saved. */
class LogReplay {
  #isEmpty = true
  #ballot: Ballot = { term: 0, votedFor: null }
  #snapshot: Snapshot = {
    index: 0,
    term: 0,
    configuration: { voters: [], learners: [] },
    data: new Uint8Array(0),
  }
  #entries: Entry[] = []

  add({ ballot, snapshot, entries }: Save): void {
    this.#isEmpty = false
    if (ballot !== null) this.#ballot = ballot
    if (snapshot !== null) {
      this.#snapshot = snapshot
      this.#entries = []
    }
    for (const entry of entries) this.#put(entry)
  }

  state(): SavedState | null {
    if (this.#isEmpty) return null
    return { ballot: this.#ballot, snapshot: this.#snapshot, entries: this.#entries }
  }

  #put(entry: Entry): void {
    const at = entry.index - this.#snapshot.index - 1
    if (at < 0 || at > this.#entries.length)
      throw new RangeError(`entry ${entry.index} does not follow the log`)
    this.#entries.length = at
    this.#entries.push(entry)
  }
}
