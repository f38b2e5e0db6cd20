/**
 * Two nodes whose programs send each other messages. In a real mesh each node runs on its own host,
 * beside the program that uses it.
 *
 *     npx node docs/examples/messages.ts
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNode, MeshError } from 'reedbase-mesh'

const folder = await mkdtemp(join(tmpdir(), 'messages-'))
const listen = '127.0.0.1:0'
const shop = await createNode({ name: 'shop', dataDir: join(folder, 'shop'), listen })
const stock = await createNode({
  name: 'stock',
  dataDir: join(folder, 'stock'),
  listen,
  seeds: shop.tcpMultiaddrs,
})

const pieces = new Map([['lamp', 3]])
stock.messages.handle<{ item: string }>('item.sold', ({ body, from }) => {
  pieces.set(body.item, (pieces.get(body.item) ?? 0) - 1)
  console.log(`${from.name} has sold a ${body.item}`)
})
stock.messages.handle<string>('item.count', ({ body }) => pieces.get(body) ?? 0)

await shop.messages.send('stock', 'item.sold', { item: 'lamp' })
console.log(`${await shop.messages.request('stock', 'item.count', 'lamp')} left`)

try {
  await shop.messages.send('stock', 'item.returned', { item: 'lamp' }, { priority: 'low' })
} catch (error) {
  if (error instanceof MeshError) console.log(error.code, 'handled:', error.details['handled'])
}

await shop.stop('the example is over')
await stock.stop('the example is over')
await rm(folder, { recursive: true })

// Prints:
// shop has sold a lamp
// 2 left
// ERR_NO_HANDLER handled: no
