/**
 * Runs several nodes in one process, each with its own identity, ports and data folder. It starts a
 * node for each line of JSON on stdin, and collects garbage at an empty line. All nodes log to
 * stdout as `rdb start` does, with their number as `by`.
 */
import { enableCompileCache } from 'node:module'
import { createInterface } from 'node:readline'
import type { NodeSettings } from '../../../src/node/config/node-settings.ts'

export interface NodeOrder {
  readonly node: number
  readonly settings: NodeSettings
}

/** Imports the built file of a source file, because this script runs without a compiler. */
async function load<Module>(path: string): Promise<Module> {
  const url = new URL(`../../../dist/${path}.js`, import.meta.url)
  return (await import(url.href)) as Module
}

enableCompileCache()
const { createNode } =
  await load<typeof import('../../../src/node/create-node.ts')>('node/create-node')
const { createLogger } =
  await load<typeof import('../../../src/cli/node-process/logger.ts')>('cli/node-process/logger')

const log = await createLogger({ level: 'info', format: 'json', isTerminal: false, color: false })
for await (const line of createInterface({ input: process.stdin })) {
  const order = line === '' ? null : (JSON.parse(line) as NodeOrder)
  if (order === null) globalThis.gc?.()
  else await createNode(order.settings, { log: log.child({ by: order.node }) })
}
// The lab has ended without killing this process.
process.exit(0)
