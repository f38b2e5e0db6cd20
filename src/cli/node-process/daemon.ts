/** Starts `rdb start` in the background, in a session of its own. */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdir, open, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { undoOfNewFolder } from './new-folder.ts'
import { nodeLogName, readyMessage } from './start-file.ts'
import { watchdogSignal } from '../../base/process/watchdog.ts'

const checkMs = 50
const reportMs = 1_000
const refusedExitCode = 2
const shownLines = 12
const tailBytesMax = 16 << 10

export interface DetachedStart {
  /** Options of `rdb start`. */
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  readonly dataDir: string
  readonly waitMsMax: number
  /** Called about every second until the node is ready. */
  readonly onWaiting: (waitedMs: number) => Promise<void>
  readonly signal: AbortSignal
}

export interface DetachedNode {
  readonly pid: number
  readonly logFile: string
}

interface Launched {
  readonly child: ChildProcess
  /** Size of the log before the start. */
  readonly logStart: number
  readonly isReady: () => boolean
}

/**
 * Resolves when the node is ready. Its log is appended to node.log in the data folder. If the
 * signal aborts, the node is stopped.
 * @throws MeshError ERR_START_FAILED with the end of the log, ERR_DATA_DIR_LOCKED if another node
 * was faster, ERR_DATA_DIR_UNUSABLE; or the reason of the signal
 */
export async function startDetached(start: DetachedStart): Promise<DetachedNode> {
  const { dataDir, waitMsMax, onWaiting, signal } = start
  const logFile = join(dataDir, nodeLogName)
  const removeNewFolder = undoOfNewFolder(dataDir)
  const { child, logStart, isReady } = await launch(start, logFile)
  const { pid = 0 } = child
  const startedMs = performance.now()
  let reportedMs = startedMs
  const watchdog = watchdogSignal({ pid, limitMs: waitMsMax })
  try {
    for (;;) {
      if (child.exitCode !== null || child.signalCode !== null) {
        const error = startError(child, logFile, await tail(logFile, logStart))
        // After a crash, the log is the only trace of the cause.
        if (child.exitCode === refusedExitCode) await removeNewFolder()
        throw error
      }
      if (isReady()) break
      const nowMs = performance.now()
      if (watchdog.signal.aborted)
        throw new MeshError(
          'ERR_START_FAILED',
          `the node (process ${pid}) is still starting after ${Math.round((nowMs - startedMs) / 1000)} s`,
          {
            nextStep: `Read ${logFile}, and check with rdb status whether it answers.`,
            details: { pid, log: logFile },
          },
        )
      if (nowMs - reportedMs >= reportMs) {
        reportedMs = nowMs
        await onWaiting(nowMs - startedMs)
      }
      await delay(checkMs, undefined, { signal })
    }
  } catch (error) {
    if (signal.aborted) child.kill('SIGTERM')
    throw error
  } finally {
    watchdog.cancel()
    if (child.connected) child.disconnect()
  }
  child.unref()
  return { pid, logFile }
}

async function launch(
  { args, env, cwd, dataDir }: DetachedStart,
  logFile: string,
): Promise<Launched> {
  try {
    await mkdir(dataDir, { recursive: true, mode: 0o700 })
    const log = await open(logFile, 'a', 0o600)
    try {
      const { size } = await log.stat()
      const [program = ''] = process.argv.slice(1)
      const child = spawn(process.execPath, [...process.execArgv, program, 'start', ...args], {
        detached: true,
        stdio: ['ignore', log.fd, log.fd, 'ipc'],
        cwd,
        env,
      })
      let isReady = false
      child.on('message', (message) => {
        isReady ||= message === readyMessage
      })
      await new Promise((resolve, reject) => {
        child.once('spawn', resolve)
        child.once('error', reject)
      })
      return { child, logStart: size, isReady: () => isReady }
    } finally {
      await log.close()
    }
  } catch (error) {
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `cannot start a node on ${dataDir}: ${errorMessage(error)}`,
      { cause: error, details: { path: dataDir } },
    )
  }
}

/** Explains why the process ended, with the end of its log and the next step it named there. */
function startError(
  { exitCode, signalCode }: ChildProcess,
  logFile: string,
  lines: readonly string[],
): MeshError {
  const details = { exitCode, log: logFile }
  const lastAfter = (label: string): string | undefined =>
    lines.findLast((line) => line.startsWith(label))?.slice(label.length)
  const [refusal, nextStep = `Read ${logFile}.`] = ['error: ', 'next: '].map(lastAfter)
  if (refusal?.endsWith('(ERR_DATA_DIR_LOCKED)') === true)
    return new MeshError('ERR_DATA_DIR_LOCKED', 'a node already runs on this data folder', {
      details: { log: logFile },
    })
  // The node names its reason in one line, which ends with the code.
  if (refusal !== undefined && /\(ERR_\w+\)$/.test(refusal))
    return new MeshError('ERR_START_FAILED', `the node did not start: ${refusal}`, {
      nextStep,
      details,
    })
  const how =
    exitCode === null ? `ended by ${signalCode ?? 'a signal'}` : `exited with code ${exitCode}`
  const findings = lines.filter((line) => !line.startsWith('next: ')).map(messageOf)
  const shown =
    findings.length === 0
      ? ''
      : `; its log ends with:\n${findings.map((line) => `  ${line}`).join('\n')}\n `
  return new MeshError('ERR_START_FAILED', `the node ${how}${shown}`, { nextStep, details })
}

/** Returns the message of a JSON line of the log, and any other line as it is. */
function messageOf(line: string): string {
  const message = /^\{"level":.*"msg":("(?:[^"\\]|\\.)*")\}$/.exec(line)?.[1]
  return message === undefined ? line : (JSON.parse(message) as string)
}

/** Returns the last lines of a file, starting no earlier than the byte offset `from`. */
async function tail(path: string, from: number): Promise<string[]> {
  const { size } = await stat(path)
  const start = Math.max(from, size - tailBytesMax)
  const length = Math.max(0, size - start)
  const file = await open(path, 'r')
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, start)
    const text = buffer.subarray(0, bytesRead).toString('utf8')
    return text
      .split('\n')
      .filter((line) => line !== '')
      .slice(-shownLines)
  } finally {
    await file.close()
  }
}
