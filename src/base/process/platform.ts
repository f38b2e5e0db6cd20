/** Differences between operating systems. Each function takes the platform, for tests. */

const names: Readonly<Record<string, string>> = { darwin: 'macOS', win32: 'Windows' }

/** Returns the warning for a system on which no release was tested; null on Linux. */
export function untestedSystem(platform: NodeJS.Platform = process.platform): string | null {
  return platform === 'linux'
    ? null
    : `ReedBase Mesh was not tested on ${names[platform] ?? platform}, only on Linux`
}

/**
 * The bits of a file mode that let other users in. Always 0 on Windows, which has access lists
 * instead: Node reports mode 0666 for every file there.
 */
export function openToOthers(
  mode: number,
  platform: NodeJS.Platform = process.platform,
  bits = 0o077,
): number {
  return platform === 'win32' ? 0 : mode & bits
}

/** Prefix of named pipes, which replace Unix sockets on Windows. They are not files. */
const pipePrefix = '\\\\.\\pipe\\'

export function pipePath(name: string): string {
  return `${pipePrefix}${name}`
}

export function isPipePath(path: string): boolean {
  return path.startsWith(pipePrefix)
}
