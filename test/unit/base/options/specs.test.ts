import { describe, expect, expectTypeOf, it } from 'vitest'
import { duration } from '../../../../src/base/options/core/ranges.ts'
import { choice, onOff, path } from '../../../../src/base/options/forms.ts'
import {
  type Fields,
  fieldsOf,
  ofMachine,
  type OptionSpecs,
} from '../../../../src/base/options/specs.ts'

const specs = {
  verbose: { form: onOff, default: false, help: 'A switch.' },
  folders: { form: path, default: null, listMax: 2, help: 'A list.' },
  'web.file': { form: path, default: null, help: 'Without a default.' },
  'web.wait': { field: 'web.waitMs', ...ofMachine(duration(2_000, [1, 5_000], 'A duration.')) },
  'web.mode': { field: 'webMode', form: choice(['a', 'b']), default: 'a', help: 'A choice.' },
} as const satisfies OptionSpecs

const values = { verbose: true, folders: ['/a'], 'web.file': null, 'web.wait': 7, 'web.mode': 'b' }

describe('declared options', () => {
  it('go into their fields, without the options of other features', () => {
    expect(fieldsOf(specs, { ...values, other: 1 })).toEqual({
      verbose: true,
      folders: ['/a'],
      web: { file: null, waitMs: 7 },
      webMode: 'b',
    })
  })

  it('give the type of their fields', () => {
    expectTypeOf<Fields<typeof specs>>().toEqualTypeOf<{
      readonly verbose: boolean
      readonly folders: readonly string[]
      readonly web: { readonly file: string | null; readonly waitMs: number }
      readonly webMode: 'a' | 'b'
    }>()
  })

  it('take the range, default and description of a machine', () => {
    const { form, default: standard, help } = specs['web.wait']
    expect([standard, help]).toEqual(['2s', 'A duration.'])
    expect([form.read('5s', '/'), form.read('6s', '/')]).toEqual([5_000, null])
  })

  it('fail when the node has not collected them', () => {
    expect(() => fieldsOf(specs, {})).toThrow('the option verbose is missing from the option table')
  })
})
