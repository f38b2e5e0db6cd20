import { expect, it } from 'vitest'
import { toMeshError } from '../../../src/base/errors.ts'

const failure = (code: string): Error => Object.assign(new Error(`${code}: open 'x.js'`), { code })

it.each(['EMFILE', 'ENFILE'])('advises a higher limit of open files after %s', (code) => {
  expect(toMeshError(failure(code)).nextStep).toContain('ulimit -n')
})

it.each([failure('EBADF'), 'a text', null])(
  'asks for a report of the unexpected error %s',
  (error) => {
    expect(toMeshError(error).nextStep).toContain('Report it')
  },
)
