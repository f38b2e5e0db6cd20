import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { Frame } from '../../../../src/query-protocol/wire/generated/query.ts'
import { decodeFailure, encodeFailure } from '../../../../src/query-protocol/wire/failures.ts'

describe('errors on the wire', () => {
  it.each(['ERR_SQL', 'ERR_ENGINE_CRASHED', 'ERR_TABLE_FILE', 'ERR_WRITE_LOST'] as const)(
    'keep the code %s, and never make a node of version 0.2 try another copy',
    (code) => {
      const bytes = encodeFailure(7, new MeshError(code, 'why', { details: { line: 3 } }), true)
      const { failure } = Frame.decode(bytes)
      expect(failure?.code).toBe('ERR_SQL')
      expect(failure && decodeFailure(failure)).toMatchObject({
        code,
        message: 'why',
        details: { line: 3 },
      })
    },
  )
})
