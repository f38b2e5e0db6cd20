import { describe, expect, it } from 'vitest'
import { parseOwnOptions } from '../../../../src/node/config/options.ts'
import { OPTION_TABLE } from '../../../../src/node/config/table.ts'

describe('the option table', () => {
  it('gives no two options the same key, flag, variable or field', () => {
    const names = OPTION_TABLE.flatMap(({ key, flag, env, field = key }) => [
      `key ${key}`,
      flag,
      env,
      `field ${field}`,
    ])
    expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([])
  })

  it("brings the options of every feature into the node's options", () => {
    const { options } = parseOwnOptions({}, '/srv')
    const outerFields = OPTION_TABLE.map(({ key, field = key }) => field.split('.')[0] ?? field)
    // The databases of `follow` join the others.
    expect(outerFields.filter((field) => !(field in options))).toEqual(['follow'])
  })
})
