/** Other work that fills a host's CPU, as a backup that compresses in four processes would. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Host } from './host.ts'

const PROCESSES = 4

export async function withForeignLoad<T>(
  host: Host,
  work: () => Promise<T>,
  processes = PROCESSES,
): Promise<T> {
  const loops = Array.from({ length: processes }, () => spawn('sh', ['-c', 'while :; do :; done']))
  const ended = loops.map((loop) => once(loop, 'exit'))
  try {
    for (const { pid } of loops) host.add(pid as number)
    return await work()
  } finally {
    for (const loop of loops) loop.kill('SIGKILL')
    await Promise.all(ended)
  }
}
