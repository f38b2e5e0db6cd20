import { describe, expect, it } from 'vitest'
import { JsonObjects } from '../../../../src/coordination/etcd/json-objects.ts'

const objects = [
  { result: { kvs: [{ key: 'YQ==' }, {}] } },
  {},
  { error: 'a "}{" \\' },
  { a: '\n' },
]

describe('JSON objects of a stream', () => {
  it.each(['', '\n', ' \r\n'])(
    'are found with %j between them, however they arrive',
    (separator) => {
      const text = objects.map((object) => JSON.stringify(object) + separator).join('')
      for (let length = 1; length <= text.length; length++) {
        const stream = new JsonObjects()
        const found: unknown[] = []
        for (let at = 0; at < text.length; at += length)
          found.push(...stream.push(text.slice(at, at + length)))
        expect(found).toEqual(objects)
        expect(stream.pendingCharacters).toBeLessThan(4)
      }
    },
  )

  it('are refused when they are none', () => {
    for (const text of ['<html>', '{"a":1}x', '}', '{]}', 'null'])
      expect(() => new JsonObjects().push(text), text).toThrow()
  })
})
