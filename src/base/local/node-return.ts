/** Waits for a restarting local node, which leaves a note in its data folder. */
import { setTimeout as delay } from 'node:timers/promises'
import { readRestartNote, type RestartNote } from './restart-note.ts'
import { readRuntimeFile, type RuntimeFile } from './runtime-file.ts'
import { MeshError } from '../errors.ts'

const checkMs = 25

/**
 * Resolves to true when a restarting node answers again, and to false if the node does not restart
 * or has not returned in time.
 * @throws the reason of `signal`, MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function untilReturned(dataDir: string, signal?: AbortSignal): Promise<boolean> {
  for (let isAwaited = false; ; isAwaited = true) {
    signal?.throwIfAborted()
    const note = await readRestartNote(dataDir)
    // The node removes its note as soon as it answers.
    if (note === null) return isAwaited
    if (!isAwaiting(note)) return false
    await delay(checkMs, undefined, signal === undefined ? {} : { signal })
  }
}

/**
 * Returns whether the node is restarting and may still return.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function isReturning({ dataDir }: { readonly dataDir: string }): Promise<boolean> {
  const note = await readRestartNote(dataDir)
  return note !== null && isAwaiting(note)
}

function isAwaiting({ problem, untilWallMs }: RestartNote): boolean {
  return problem === null && untilWallMs >= Date.now()
}

/**
 * Resolves when a process other than the one started at `startedWallMs` serves its clients.
 * @throws MeshError ERR_START_FAILED with the reason, if it is known; the reason of `signal`
 */
export async function untilRestarted(
  dataDir: string,
  startedWallMs: number,
  signal: AbortSignal,
): Promise<RuntimeFile> {
  for (;;) {
    const problem = (await readRestartNote(dataDir))?.problem ?? null
    if (problem !== null)
      throw new MeshError('ERR_START_FAILED', `the node did not start again: ${problem}`, {
        details: { path: dataDir },
      })
    const runtime = await readRuntimeFile(dataDir).catch(ignoreAbsence)
    if (runtime !== null && runtime.startedWallMs !== startedWallMs && runtime.isStarting !== true)
      return runtime
    await delay(checkMs, undefined, { signal })
  }
}

/**
 * Returns whether the node has started again since the start at `startedWallMs`.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function hasRestarted(dataDir: string, startedWallMs: number): Promise<boolean> {
  const runtime = await readRuntimeFile(dataDir).catch(ignoreAbsence)
  return runtime !== null && runtime.startedWallMs !== startedWallMs
}

function ignoreAbsence(error: unknown): null {
  if (error instanceof MeshError && error.code === 'ERR_NO_NODE') return null
  throw error
}

/** Returns whether the error proves that the local node has not started the request. */
export function provesNotStarted(error: unknown): boolean {
  if (!(error instanceof MeshError)) return false
  const { code, details } = error
  return (
    (code === 'ERR_DRAINING' && details['started'] === 'no') ||
    // The detail `started` is missing if no connection was made.
    (code === 'ERR_NO_NODE' && (details['started'] ?? 'no') === 'no')
  )
}
