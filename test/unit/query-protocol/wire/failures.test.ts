import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { Frame } from '../../../../src/query-protocol/wire/generated/query.ts'
import { decodeFailure, encodeFailure } from '../../../../src/query-protocol/wire/failures.ts'

describe('errors on the wire', () => {
  it('keep their code, message and details', () => {
    const error = new MeshError('ERR_TABLE_FILE', 'why', { details: { line: 3 } })
    const { failure } = Frame.decode(encodeFailure(7, error, true))
    expect(failure && decodeFailure(failure)).toMatchObject({
      code: 'ERR_TABLE_FILE',
      message: 'why',
      details: { line: 3 },
    })
  })

  it('have the exact code that 0.9.0 sends beside a substitute', () => {
    const texts = { message: 'why', nextStep: '', details: '{}' }
    const sent = { id: 7, code: 'ERR_SQL', exactCode: 'ERR_WRITE_LOST', started: true, ...texts }
    expect(decodeFailure(sent).code).toBe('ERR_WRITE_LOST')
  })
})
