/**
 * Protects a node inside a program against an installation. Its engine processes start from a copy
 * of the build. The node itself shares classes such as `MeshError` with the program and cannot run
 * from that copy, so it loads now what it would otherwise load on demand.
 */
import { readFile } from 'node:fs/promises'
import { keepBuild, warnUnlessKept } from '../base/builds/kept-build.ts'
import type { Log } from '../base/log.ts'
import { servesPostgres } from '../servers/postgres/options.ts'
import type { NodeOptions } from './config/options.ts'

export async function keepLibraryBuild(options: NodeOptions, log: Log): Promise<void> {
  const copy = keepBuild(options.dataDir)
  if (copy === null) return warnUnlessKept(log)
  // scripts/build/bundle.mjs writes this list, and adds `preload` to the modules on it.
  const list = await readFile(`${copy}/dist/bundle/preloading.json`, 'utf8')
  const unneeded = [
    'monitoring/traces/',
    ...(servesPostgres(options.postgres) ? [] : ['servers/postgres/']),
  ]
  for (const path of JSON.parse(list) as readonly string[]) {
    if (unneeded.some((folder) => path.startsWith(folder))) continue
    const url = new URL(`../${path}`, import.meta.url)
    await ((await import(url.href)) as { readonly preload?: () => Promise<unknown> }).preload?.()
  }
}
