/** Closes what a node has opened, in reverse order, also when its start fails half-way. */
import { background } from './background.ts'
import type { Log } from './log.ts'

type Close = () => Promise<void> | void

export interface Stoppable {
  stop: Close
}

export class Closers {
  readonly #log: Log
  readonly #closers: Array<{ readonly what: string; readonly close: Close }> = []
  #isClosed = false

  constructor(log: Log) {
    this.#log = log
  }

  /** A part that opens after `close` has finished is closed at once. */
  add(what: string, close: Close): void {
    this.#closers.push({ what, close })
    if (this.#isClosed) background(this.close())
  }

  /** Registers the part to be stopped on close, and returns it. */
  keep<Part extends Stoppable>(what: string, part: Part): Part {
    this.add(what, () => part.stop())
    return part
  }

  /** Never rejects: a part that fails to close is logged, and the others still close. */
  readonly close = async (): Promise<void> => {
    for (let next = this.#closers.pop(); next !== undefined; next = this.#closers.pop()) {
      try {
        await next.close()
      } catch (error) {
        this.#log.warn({ err: error, what: next.what }, `${next.what} did not close cleanly`)
      }
    }
    this.#isClosed = true
  }
}

/** Opens the parts of a plane. When `open` throws, the parts that are open already are closed. */
export async function openPlane<Plane extends object>(
  log: Log,
  open: (closers: Closers) => Promise<Plane> | Plane,
): Promise<Plane & Stoppable> {
  const closers = new Closers(log)
  try {
    return Object.assign(await open(closers), { stop: closers.close })
  } catch (error) {
    await closers.close()
    throw error
  }
}
