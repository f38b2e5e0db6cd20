/**
 * Contains unexpected errors. Node.js ends the process when a promise that nobody awaits rejects,
 * or when an event listener throws. With these functions the error ends only the thing that the
 * work belongs to, such as a connection, and the nodes of this process log and count it.
 */
import { toError } from './errors.ts'

/** Ends the thing whose work has failed. */
export type Ending = (error: Error) => void

/** Pause of a repeating timer after an unexpected error, so that it causes no busy loop. */
export const AFTER_BUG_MS = 1_000

const watchers = new Set<(error: Error) => void>()

/** Lets work run without waiting for it. If it rejects, reports the error and calls `end`. */
export function background(work: Promise<unknown> | undefined, end?: Ending): void {
  work?.catch((error: unknown) => reportUnexpected(error, end))
}

/** Wraps an event listener. If it throws, the wrapper reports the error and calls `end`. */
export function guarded<Args extends unknown[]>(
  listener: (...args: Args) => void,
  end?: Ending,
): (...args: Args) => void {
  return (...args) => {
    try {
      listener(...args)
    } catch (error) {
      reportUnexpected(error, end)
    }
  }
}

/** Reports a bug, then calls `end`. In a process without a node it becomes a process warning. */
export function reportUnexpected(thrown: unknown, end?: Ending): void {
  const error = toError(thrown)
  if (watchers.size === 0) process.emitWarning(error.message, { detail: error.stack ?? '' })
  for (const watcher of watchers) watcher(error)
  if (end !== undefined) guarded(end)(error)
}

/** Passes every unexpected error of this process to the watcher. Returns a function that stops. */
export function watchUnexpected(watcher: (error: Error) => void): () => void {
  watchers.add(watcher)
  return () => {
    watchers.delete(watcher)
  }
}
