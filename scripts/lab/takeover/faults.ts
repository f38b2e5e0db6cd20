/** The faults of the takeover lab. Each begins at once, and returns the function that ends it. */
import { rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { runCommand } from '../ownership.ts'
import type { Site } from './site.ts'
import { HOSTS } from './voting-hosts.ts'

const FILLED_BYTES = 16 * 2 ** 20

export type Heal = () => unknown
/** `other` is the primary, or its follower if `host` is the primary. */
type Fault = (site: Site, host: number, other: number) => Heal | Promise<Heal>

export const FAULTS = {
  kill: async (site, host) => {
    await site.node(host).kill(true)
    return () => site.node(host).client()
  },
  'kill-engine': async (site, host) => {
    await site.node(host).kill(false)
    return () => undefined
  },
  pause: (site, host) => {
    site.node(host).signal('SIGSTOP')
    return () => site.node(host).signal('SIGCONT')
  },
  cut: (site, host) => drop(site, [...pathsFrom(host), ...pathsTo(host)]),
  'cut-outgoing': (site, host) => drop(site, pathsFrom(host)),
  'cut-incoming': (site, host) => drop(site, pathsTo(host)),
  'cut-pair': (site, host, other) =>
    drop(site, [
      [host, other],
      [other, host],
    ]),
  'full-disk': (site, host) => {
    const filler = join(site.diskOf(host), 'filler')
    const { blocks, bavail, bsize } = statfsSync(site.diskOf(host))
    const resize = (bytes: number): string =>
      runCommand(['mount', '-o', `remount,size=${bytes}`, site.diskOf(host)])
    // Filling the whole disk would stop the lab's clients for seconds.
    resize((blocks - bavail) * bsize + FILLED_BYTES)
    // The node may free or take room at any moment, so writing goes on until it fails.
    while (statfsSync(site.diskOf(host)).bavail > 0)
      runCommand(['sh', '-c', 'cat /dev/zero >> "$0" || true', filler])
    return () => {
      rmSync(filler, { force: true })
      resize(blocks * bsize)
    }
  },
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS

type Path = readonly [from: number, to: number]

export function pathsFrom(host: number): Path[] {
  return HOSTS.filter((other) => other !== host).map((other) => [host, other])
}

export function pathsTo(host: number): Path[] {
  return pathsFrom(host).map(([from, to]) => [to, from])
}

function drop({ network }: Site, paths: readonly Path[]): Heal {
  network.cutPaths(paths)
  return () => network.cut([])
}
