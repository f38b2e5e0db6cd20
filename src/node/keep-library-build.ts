/**
 * Protects a node inside a program against an installation. Its engine processes start from a copy
 * of the build. The node itself shares classes such as `MeshError` with the program and cannot run
 * from that copy, so it loads now what it would otherwise load on demand.
 */
import { logUnusedPackages } from '../base/builds/bundled-packages.ts'
import { keepBuild, warnUnlessKept } from '../base/builds/kept-build.ts'
import { preloads } from '../base/builds/preloads.ts'
import type { Log } from '../base/log.ts'
import { servesPostgres } from '../servers/postgres/options.ts'
import type { NodeOptions } from './config/options.ts'
import type { OperatedNode } from './start-operated-node.ts'

export async function startWithKeptBuild(
  options: NodeOptions,
  log: Log,
  start: () => Promise<OperatedNode>,
): Promise<OperatedNode> {
  logUnusedPackages(log)
  if (keepBuild(options.dataDir) === null) {
    warnUnlessKept(log)
    return await start()
  }
  await preload(options)
  const node = await start()
  // The start has loaded further modules, such as the HTTP server.
  await preload(options).catch((error: unknown) => {
    log.warn({ err: error }, 'The node could not load all of its code; restart the program')
  })
  return node
}

async function preload(options: NodeOptions): Promise<void> {
  const unneeded = [
    'node/start-operated-node.js',
    'monitoring/traces/',
    ...(servesPostgres(options.postgres) ? [] : ['servers/postgres/']),
  ]
  // The loop also visits the modules that register while it runs.
  for (const [path, load] of preloads)
    if (!unneeded.some((start) => path.startsWith(start))) await load()
}
