/**
 * Compresses the servers for which a member record has no room. The databases of one server repeat
 * nearly all of its fields, so that each takes only a few bytes.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { contain, type Decoded } from './decoding.ts'
import * as wire from './generated/membership.ts'

type Servers = ReadonlyArray<wire.CopyServer | undefined>

const SERVER_BYTES_MAX = 512

export function packServers(servers: Servers): Uint8Array<ArrayBuffer> {
  const unnamed = { name: '', primary: false, engine: '' }
  const offers = servers.map((server) => ({ ...unnamed, ...(server && { server }) }))
  return new Uint8Array(deflateRawSync(wire.PackedServers.encode({ offers })))
}

export function unpackServers(packed: Uint8Array | undefined, countMax: number): Decoded<Servers> {
  return contain(() => {
    if (packed === undefined) return []
    const bytes = inflateRawSync(packed, { maxOutputLength: countMax * SERVER_BYTES_MAX })
    const { offers } = wire.PackedServers.decode(bytes, { limits: { offers: countMax } })
    return offers.map(({ server }) => server)
  })
}
