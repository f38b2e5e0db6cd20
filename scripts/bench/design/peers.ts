/**
 * Runs nodes in one process until its stdin closes, and prints their addresses. Its
 * argument is JSON: the settings of each node. The engine `empty` answers without any work.
 */
import type * as Library from '../../../src/index.ts'

const { createNode, createRowsResult } = (await import(
  new URL('../../../dist/index.js', import.meta.url).href
)) as typeof Library

const empty: Library.EngineFactory = ({ database }) =>
  Promise.resolve({
    ...{ database, kind: 'empty', role: 'replica' },
    isReady: () => true,
    classify: () => Promise.resolve('read'),
    execute: () => Promise.resolve(createRowsResult([{ name: 'n', type: 'double' }], [[1]])),
    close: () => Promise.resolve(),
  })

process.stdin.resume().on('close', () => process.exit(0))
const addresses: string[] = []
for (const settings of JSON.parse(process.argv[2] ?? '[]') as Library.NodeSettings[]) {
  const node = await createNode(settings, { engines: { empty } })
  node.messages.handle('bench.take', () => undefined)
  addresses.push(...node.tcpMultiaddrs.slice(0, 1))
}
process.stdout.write(`${JSON.stringify(addresses)}\n`)
