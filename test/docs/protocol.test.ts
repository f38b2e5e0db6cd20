/** Holds docs/PROTOCOL.md to the code. */
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { withConstants } from '../../scripts/docs/constant-tables.ts'

const read = (path: string): Promise<string> =>
  readFile(fileURLToPath(new URL(`../../${path}`, import.meta.url)), 'utf8')

const page = await read('docs/PROTOCOL.md')

describe('docs/PROTOCOL.md', () => {
  it('has the constants of the code (npm run docs)', async () => {
    expect(page).toBe(await withConstants(page))
  })

  it.each([
    'src/mesh/membership/wire/membership.proto',
    'src/mesh/messages/wire/messages.proto',
    'src/query-protocol/wire/query.proto',
  ])('names every message that %s sends', async (path) => {
    const proto = await read(path)
    const sent = [...proto.matchAll(/^message (\w+)/gm)].map(([, message]) => message ?? '')
    expect(sent.length).toBeGreaterThan(5)
    expect(sent.filter((message) => !page.includes(`\`${message}\``))).toEqual([])
  })

  it('names every reason for which a datagram is dropped', async () => {
    const ports = await read('src/mesh/transport/datagrams.ts')
    const union = /type DatagramDrop =(.*?)\n\n/s.exec(ports)?.[1] ?? ''
    const reasons = [...union.matchAll(/'([a-z-]+)'/g)].map(([, reason]) => reason ?? '')
    expect(reasons.length).toBeGreaterThan(5)
    expect(reasons.filter((reason) => !page.includes(`\`${reason}\``))).toEqual([])
  })

  it('names every protocol that a node speaks', async () => {
    const spoken = await Promise.all(
      [
        'src/mesh/transport/direct/direct-streams.ts',
        'src/mesh/transport/libp2p/connections/connections.ts',
        'src/mesh/transport/libp2p/handshake/invitations.ts',
        'src/mesh/transport/libp2p/handshake/stranger.ts',
        'src/base/control/wire.ts',
        'src/mesh/messages/wire/codec.ts',
        'src/query-protocol/wire/types.ts',
        'src/query-protocol/types.ts',
      ].map(read),
    )
    const names = new Set(spoken.join('\n').match(/\/reedbase\/[a-z]+\/[\d.]+/g))
    expect(names.size).toBeGreaterThan(3)
    expect([...names].filter((name) => !page.includes(`\`${name}\``))).toEqual([])
  })
})
