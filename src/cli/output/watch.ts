/** Repeats a view until Ctrl-C. */
import { setTimeout as delay } from 'node:timers/promises'
import type { TextOutput } from '../context.ts'
import { terminalText } from './terminal-text.ts'

export interface WatchOptions {
  /** Pause between the end of one rendering and the start of the next. */
  readonly intervalMs: number
  /** Whether a terminal is redrawn. Otherwise each view is appended, as JSON always is. */
  readonly isRedrawn: boolean
  readonly signal: AbortSignal
}

/**
 * Writes each view that differs from the last. Rejects with the reason of the signal, or with what
 * `render` or the output throws. The last view stays on the terminal.
 */
export async function watch(
  output: TextOutput,
  render: () => Promise<string>,
  { intervalMs, isRedrawn, signal }: WatchOptions,
): Promise<never> {
  const show = isRedrawn && output.isTerminal ? await redrawing(output) : appending(output)
  for (;;) {
    await show(await render())
    await delay(intervalMs, undefined, { signal })
  }
}

function appending(output: TextOutput): (text: string) => Promise<void> {
  let last: string | null = null
  return async (text) => {
    if (text === last) return
    last = text
    await output.write(text)
  }
}

async function redrawing(output: TextOutput): Promise<(text: string) => Promise<void>> {
  const { createLogUpdate } = await import('log-update')
  let written: Promise<void> = Promise.resolve()
  const terminal = {
    isTTY: true,
    // Getters, because the terminal may be resized at any time.
    get columns() {
      return output.columns()
    },
    get rows() {
      return output.rows()
    },
    write: (data: string): boolean => {
      written = output.write(Buffer.from(data))
      return true
    },
  }
  // Keep the cursor visible: a second Ctrl-C ends the process before it could be restored.
  const draw = createLogUpdate(terminal as unknown as NodeJS.WritableStream, { showCursor: true })
  return async (text) => {
    draw(terminalText(text))
    await written
  }
}
