/**
 * Reads memory, disk and network figures on macOS by running its command-line tools, asynchronously
 * and without a shell. systeminformation would start several shells for each figure, and block on
 * some of them.
 */
import { execFile } from 'node:child_process'

const TOOL_TIMEOUT_MS = 3_000

/** Resolves with the output of a tool, or with an empty text if the tool fails. */
export type RunTool = (tool: string, ...args: string[]) => Promise<string>

export const runTool: RunTool = (tool, ...args) =>
  new Promise<string>((resolve) => {
    // cron jobs do not have /usr/sbin on their PATH, so add it.
    const env = { ...process.env, PATH: `${process.env['PATH'] || '/bin'}:/usr/bin:/usr/sbin` }
    execFile(
      tool,
      args,
      { env, timeout: TOOL_TIMEOUT_MS, killSignal: 'SIGKILL' },
      (error, output) => resolve(error === null ? output : ''),
    )
    // Also catch synchronous errors: `execFile` throws in a sandbox that forbids new processes.
  }).catch(() => '')

/**
 * Returns the bytes of memory used by applications, the kernel and macOS's memory compressor; null
 * when unknown.
 */
export async function readMacUsedBytes(run: RunTool): Promise<number | null> {
  const output = await run('vm_stat')
  const pages = (key: string): number => sumOfMatches(output, new RegExp(`^${key}: +(\\d+)`, 'gm'))
  const usedPages =
    pages('Anonymous pages') -
    pages('Pages purgeable') +
    pages('Pages wired down') +
    pages('Pages occupied by compressor')
  const usedBytes = usedPages * sumOfMatches(output, /page size of (\d+) bytes/g)
  return usedBytes > 0 ? usedBytes : null
}

/** Returns the bytes read and written by all disks since boot; null when unknown. */
export async function readMacDisks(
  run: RunTool,
): Promise<{ readonly readBytes: number; readonly writtenBytes: number } | null> {
  const output = await run('ioreg', '-r', '-c', 'IOBlockStorageDriver', '-d', '1', '-w', '0')
  const readBytes = sumOfMatches(output, /"Bytes \(Read\)"=(\d+)/g)
  const writtenBytes = sumOfMatches(output, /"Bytes \(Write\)"=(\d+)/g)
  return readBytes > 0 ? { readBytes, writtenBytes } : null
}

/** Returns the interfaces that have carried traffic, except loopback. */
export async function readMacInterfaces(
  run: RunTool,
): Promise<Array<{ name: string; receivedBytes: number; sentBytes: number; errors: number }>> {
  const output = await run('netstat', '-ibn')
  // A line ends with Ipkts Ierrs Ibytes Opkts Oerrs Obytes Coll. The address before may be absent.
  // The lines are short, and come from the system's own tool.
  // eslint-disable-next-line regexp/no-super-linear-backtracking
  const lines = output.matchAll(/^(\w+).*<Link#.*?((?: +\d+){7}) *$/gm)
  return [...lines].flatMap(([, name = '', figures = '']) => {
    const [, receiveErrors = 0, receivedBytes = 0, , sendErrors = 0, sentBytes = 0] = figures
      .trim()
      .split(/ +/)
      .map(Number)
    if (name === 'lo0' || receivedBytes + sentBytes === 0) return []
    return [{ name, receivedBytes, sentBytes, errors: receiveErrors + sendErrors }]
  })
}

function sumOfMatches(text: string, pattern: RegExp): number {
  return [...text.matchAll(pattern)].reduce((sum, [, digits]) => sum + Number(digits), 0)
}
