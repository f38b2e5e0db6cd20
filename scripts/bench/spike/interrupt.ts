/** Ends the bench in order. The servers would outlive a process that a signal ends at once. */
import { setTimeout as sleep } from 'node:timers/promises'

const controller = new AbortController()

export const interrupt: AbortSignal = controller.signal

export function catchInterrupts(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => controller.abort())
  // The reader of a pipe may go away.
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', () => controller.abort())
}

/** @throws if the bench is interrupted */
export async function pause(ms: number): Promise<void> {
  await sleep(Math.max(0, ms), undefined, { signal: interrupt })
}
