/**
 * Runs nodes in one process until its stdin closes, and prints their addresses. Its arguments are
 * the library's URL, and the settings of each node as JSON. The engine `empty` answers without any
 * work.
 */
import type * as Library from '../../../src/index.ts'

const [libraryUrl = '', allSettings = '[]'] = process.argv.slice(2)
const { createNode, createRowsResult } = (await import(libraryUrl)) as typeof Library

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
for (const settings of JSON.parse(allSettings) as Library.NodeSettings[]) {
  const node = await createNode(settings, { engines: { empty } })
  node.messages.handle('bench.take', () => undefined)
  addresses.push(...node.tcpMultiaddrs.slice(0, 1))
}
process.stdout.write(`${JSON.stringify(addresses)}\n`)
