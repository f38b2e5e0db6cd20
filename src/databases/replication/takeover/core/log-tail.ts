/**
 * The end of a primary's log, which its synchronous follower holds beyond its served state. Within
 * one run and one checkpoint a log only grows, so pieces of it are valid in any order.
 */
import { logNameOf, type State } from '../../core/state.ts'

/** A place in the log of a primary. */
export interface LogPlace {
  readonly run: string
  /** The hash of the file's headers, which changes with each checkpoint. */
  readonly head: string
  readonly logBytes: number
}

/** Whole commits that need no new block of the file. They begin at the place. */
export interface LogPiece extends LogPlace {
  readonly bytes: Uint8Array
}

export function placeOf({ stamp, description, files }: State): LogPlace {
  return {
    run: stamp.run,
    head: files.get(description.root)?.hashes[0] ?? '',
    logBytes: files.get(logNameOf(description))?.size ?? 0,
  }
}

export function isSameLog(a: LogPlace, b: LogPlace): boolean {
  return a.run === b.run && a.head === b.head
}

/** Returns the pieces that continue a log without a gap, cut so that they do not overlap. */
export function piecesAfter(place: LogPlace, pieces: readonly LogPiece[]): LogPiece[] {
  const found: LogPiece[] = []
  let end = place.logBytes
  for (const piece of pieces) {
    const skipped = end - piece.logBytes
    if (!isSameLog(piece, place) || skipped < 0 || skipped >= piece.bytes.length) continue
    found.push(
      skipped === 0 ? piece : { ...piece, logBytes: end, bytes: piece.bytes.subarray(skipped) },
    )
    end = piece.logBytes + piece.bytes.length
  }
  return found
}
