/** Checks the host: software, clock, disk, file descriptors and socket buffers. */
import { readFile, statfs } from 'node:fs/promises'
import { type PackagesNotice, unusedPackagesNotice } from '../../../base/builds/bundled-packages.ts'
import { untestedSystem } from '../../../base/process/platform.ts'
import { formatBytes, formatCount } from '../../output/format.ts'
import { fail, type Finding, ok, warn } from './finding.ts'
import { shellWord } from '../../output/shell-word.ts'
import { errorMessage } from '../../../base/errors.ts'

/** A clock outside of these years is wrong. */
const yearMin = 2025
const yearMax = 2100
const diskBytesLow = 1_000_000_000
const diskBytesOut = 100_000_000
const filesWanted = 4_096
const filesNeeded = 256
/** Receive buffer that a node requests, enough for a burst of a few hundred datagrams. */
const udpBufferBytes = 1 << 20

export async function softwareFindings(): Promise<Finding[]> {
  const { versions, platform, arch } = process
  const untested = untestedSystem()
  const [major = 0, minor = 0] = versions.node.split('.').map(Number)
  return [
    major > 22 || (major === 22 && minor >= 12)
      ? ok('software', `Node ${versions.node} on ${platform} ${arch}`)
      : fail('software', `Node ${versions.node} is too old`, 'Install Node 22.12 or newer.'),
    ...(untested === null
      ? []
      : [
          warn(
            'software',
            untested,
            'Run nodes on Linux, where load, limits and sockets are measured reliably.',
          ),
        ]),
    await duckdbFinding(),
    ...packageFindings(unusedPackagesNotice()),
  ]
}

/** Reports installed packages that do not run. It warns only if the user has changed one. */
export function packageFindings(notice: PackagesNotice | null): Finding[] {
  if (notice === null) return []
  const { level, nextStep, packages } = notice
  const text = notice.text.replace(/\.$/, '')
  return level === 'debug'
    ? [{ ...ok('software', `${text}; rdb doctor --json lists them`), packages }]
    : [{ ...warn('software', text, nextStep), packages }]
}

async function duckdbFinding(): Promise<Finding> {
  try {
    const { version } = await import('@duckdb/node-api')
    return ok('software', `DuckDB ${version()}`)
  } catch (error) {
    const [message = ''] = errorMessage(error).split('\n', 1)
    return fail(
      'software',
      `cannot load DuckDB: ${message}`,
      'Install it again for this system: npm rebuild @duckdb/node-bindings',
    )
  }
}

export function yearFinding(wallMs: number): Finding {
  const date = new Date(wallMs)
  const year = date.getUTCFullYear()
  return year >= yearMin && year < yearMax
    ? ok('clock', `${date.toISOString().slice(0, 19)}Z`)
    : fail(
        'clock',
        `the clock of this host shows the year ${year}`,
        'Set it with a time service: timedatectl set-ntp true',
      )
}

export async function diskFinding(folder: string): Promise<Finding> {
  const { bavail, bsize, blocks } = await statfs(folder)
  const freeBytes = bavail * bsize
  const text = `${formatBytes(freeBytes)} of ${formatBytes(blocks * bsize)} free on the disk of ${folder}`
  const remedy = `Free some space, or move the data folder with --data-dir: df -h ${shellWord(folder)}`
  return graded('disk', text, remedy, freeBytes, {
    failBelow: diskBytesOut,
    warnBelow: diskBytesLow,
  })
}

/**
 * Checks the open-file limit of a process, or of this shell if `pid` is null. Returns null if the
 * system does not report limits.
 */
export async function filesFinding(pid: number | null): Promise<Finding | null> {
  const limits = await readFile(`/proc/${pid ?? 'self'}/limits`, 'utf8').catch(() => null)
  const soft = /^Max open files\s+(\d+|unlimited)/m.exec(limits ?? '')?.[1]
  if (soft === undefined) return null
  const isUnlimited = soft === 'unlimited'
  const who = pid === null ? 'a process started here' : 'the node'
  return graded(
    'limits',
    `${who} may open ${isUnlimited ? 'any number of' : formatCount(Number(soft))} files`,
    `Raise the limit before the node starts: ulimit -n ${filesWanted}; for a service: LimitNOFILE=${filesWanted}`,
    isUnlimited ? Infinity : Number(soft),
    { failBelow: filesNeeded, warnBelow: filesWanted },
  )
}

/**
 * Checks the limit of UDP receive buffers. Returns null if the system does not report it.
 * @param path file of the kernel setting, for tests
 */
export async function udpBufferFinding(
  path = '/proc/sys/net/core/rmem_max',
): Promise<Finding | null> {
  const bytes = Number(await readFile(path, 'utf8').catch(() => 'NaN'))
  if (!Number.isFinite(bytes)) return null
  const text = `UDP sockets may buffer ${formatBytes(bytes)}`
  return bytes >= udpBufferBytes
    ? ok('limits', text)
    : warn(
        'limits',
        `${text} of the ${formatBytes(udpBufferBytes)} that a node requests, so a burst may lose datagrams`,
        `sysctl -w net.core.rmem_max=${udpBufferBytes}`,
      )
}

function graded(
  area: string,
  text: string,
  remedy: string,
  value: number,
  { failBelow, warnBelow }: { readonly failBelow: number; readonly warnBelow: number },
): Finding {
  if (value < failBelow) return fail(area, text, remedy)
  return value < warnBelow ? warn(area, text, remedy) : ok(area, text)
}
