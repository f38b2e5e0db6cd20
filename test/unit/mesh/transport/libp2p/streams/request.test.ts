import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { frame, unframe } from '../../../../../../src/mesh/transport/libp2p/streams/request.ts'
import { fastMessageId } from '../../../../../../src/mesh/transport/libp2p/gossip.ts'
import { explainDialError } from '../../../../../../src/mesh/transport/libp2p/connections/dial-error.ts'

const bytesOf = async (stage: AsyncIterable<Uint8Array>): Promise<Buffer> => {
  const chunks: Uint8Array[] = []
  for await (const chunk of stage) chunks.push(Uint8Array.from(chunk))
  return Buffer.concat(chunks)
}
const read = (bytesMax: number, ...chunks: Uint8Array[]): Promise<Buffer> =>
  bytesOf(unframe(bytesMax, 'b')(chunks))

describe('a framed message', () => {
  it('is read back however it was cut', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.uint8Array({ maxLength: 200 }),
        fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1 }),
        async (message, cuts) => {
          const framed = await bytesOf(frame([message]))
          const chunks: Uint8Array[] = []
          for (let at = 0, i = 0; at < framed.length; i++) {
            const end = at + (cuts[i % cuts.length] ?? 1)
            chunks.push(framed.subarray(at, end))
            at = end
          }
          expect(Buffer.compare(await read(200, ...chunks), message)).toBe(0)
          await expect(read(200, ...chunks.slice(0, -1))).rejects.toThrow('ended before')
        },
      ),
      { seed: 1 },
    )
  })

  it.each([
    ['it is longer than the bound', [0, 0, 0, 101], 'exceed the limit of 100'],
    ['it claims 4 GiB', [0xff, 0xff, 0xff, 0xff], 'exceed the limit of 100'],
    ['bytes follow it', [0, 0, 0, 1, 1, 2], 'bytes follow the message'],
  ])('is refused when %s', async (_case, bytes, why) => {
    await expect(read(100, Uint8Array.from(bytes))).rejects.toMatchObject({
      code: 'ERR_PROTOCOL',
      message: expect.stringContaining(why) as string,
    })
  })

  it('may be empty', async () => {
    expect(await read(0, Uint8Array.of(0, 0, 0, 0))).toHaveLength(0)
  })

  it('keeps none of its chunks, each of which could weigh a hundred times its bytes', async () => {
    const message = Uint8Array.from({ length: 20_000 }, (_, index) => index % 251)
    const framed = await bytesOf(frame([message]))
    const overwritten = function* (): Generator<Uint8Array> {
      for (const byte of framed) {
        const chunk = Uint8Array.of(byte)
        yield chunk
        chunk[0] = 255
      }
    }
    const received = await bytesOf(unframe(20_000, 'b')(overwritten()))
    // The last byte is read before its chunk is overwritten.
    expect(Buffer.compare(received, message)).toBe(0)
  })
})

describe('the cheap name of a gossip message', () => {
  it('differs when sender, sequence number or signature does', () => {
    const message = { from: Uint8Array.of(1), seqno: Uint8Array.of(2), signature: Uint8Array.of(3) }
    const names = [
      message,
      { ...message, from: Uint8Array.of(9) },
      { ...message, seqno: Uint8Array.of(9) },
      { ...message, signature: Uint8Array.of(9) },
      {},
    ].map(fastMessageId)
    expect(new Set(names).size).toBe(5)
    expect(fastMessageId({ ...message })).toBe(names[0])
  })
})

describe('a dial error', () => {
  const context = { target: 'db1:7400', fingerprint: '0011223344556677' }
  const named = (name: string, message: string): Error =>
    Object.assign(new Error(message), { name })

  it('about the key says whether this node has one', () => {
    const reason = new Error('refused as a stranger: key')
    expect(explainDialError(reason, context).message).toBe(
      'db1:7400 holds no cluster key of this node (the one in use here is 0011223344556677): the keys may have been rotated while this node was down.',
    )
    expect(explainDialError(reason, { ...context, fingerprint: null }).message).toBe(
      'db1:7400 asks for a cluster key, and this node has none.',
    )
  })

  it('about the key outweighs addresses that were not reached', () => {
    const reason = new AggregateError([
      named('Error', 'connect ECONNREFUSED 10.0.0.5:7400'),
      named('EncryptionFailedError', 'Protocol selection failed - could not negotiate /noise'),
    ])
    expect(explainDialError(reason, context)).toMatchObject({
      code: 'ERR_CLUSTER_KEY',
      message: expect.stringContaining('0011223344556677') as string,
    })
  })

  it('names each reason once', () => {
    const reason = new AggregateError([
      named('Error', 'connect ECONNREFUSED 10.0.0.5:7400'),
      named('Error', 'connect ECONNREFUSED 10.0.0.6:7400'),
      named('TimeoutError', 'x'),
    ])
    expect(explainDialError(reason, context).message).toBe(
      'db1:7400 cannot be reached: nothing listens there; no answer in time.',
    )
  })
})
