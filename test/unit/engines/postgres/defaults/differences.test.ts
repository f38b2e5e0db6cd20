import { describe, expect, it } from 'vitest'
import {
  decodeDefaults,
  decodeStamp,
  encodeDefaults,
} from '../../../../../src/databases/writer/wire/defaults.ts'
import {
  differencesOf,
  unmatchedOf,
} from '../../../../../src/engines/postgres/defaults/differences.ts'

const mapOf = (values: Record<string, string>) => new Map(Object.entries(values))

describe('the defaults of a replica', () => {
  it('differ only in classified settings that it has, and that no role hides', () => {
    const primary = mapOf({
      ...{ timezone: 'UTC', search_path: 'a', work_mem: '1', transaction_timeout: '5' },
      ...{ default_transaction_isolation: 'serializable', 'app.region': 'west', user: 'other' },
      'auto_explain.log_analyze': 'on',
    })
    const values = mapOf({
      ...{ timezone: 'Asia/Tokyo', search_path: 'b', work_mem: '2', user: 'mesh' },
      default_transaction_isolation: 'read committed',
    })
    expect(differencesOf(primary, { values, hidden: new Set(['search_path']) })).toEqual(
      mapOf({
        timezone: 'UTC',
        default_transaction_isolation: 'repeatable read',
        'app.region': 'west',
      }),
    )
  })

  it.each([
    ['timezone', 'UTC', 'Etc/UTC', 'Europe/London'],
    ['timezone', 'UTC+3', 'utc+3', 'UTC-3'],
    ['lc_time', 'en_US.UTF-8', 'en_US.utf8', 'de_DE.utf8'],
    ['lc_numeric', 'C', 'C.UTF-8', 'en_US.utf8'],
    ['search_path', '"$user", public', '$user,PUBLIC', '"$user", "PUBLIC"'],
    ['default_text_search_config', 'english', 'pg_catalog.english', 'simple'],
    ['extra_float_digits', '1', '3', '0'],
    ['pg_trgm.similarity_threshold', '0.3', '.30', '0.4'],
  ])('match in %s if %s is spelt %s, but not as %s', (name, value, same, other) => {
    const wanted = mapOf({ [name]: value, statement_timeout: '5' })
    expect(unmatchedOf(wanted, mapOf({ [name]: same }))).toEqual([])
    expect(unmatchedOf(wanted, mapOf({ [name]: other }))).toEqual([name])
  })
})

it.each([
  ['30000', '0', []],
  ['30000', '60000', []],
  ['30000', '1000', ['30000']],
  ['0', '1000', ['0']],
])(
  'a replica takes a timeout of %s for its own of %s only if that is longer',
  (wanted, own, taken) => {
    const replica = { values: mapOf({ statement_timeout: own }), hidden: new Set<string>() }
    expect([...differencesOf(mapOf({ statement_timeout: wanted }), replica).values()]).toEqual(
      taken,
    )
  },
)

describe("the primary's defaults on the wire", () => {
  it('keep their values, and lose the longest of an application first', () => {
    const kept = { search_path: '"größe", a&b=c', 'app.region': '' }
    const text = encodeDefaults(mapOf({ 'app.key': 'x'.repeat(70), ...kept }), 100)
    expect(decodeDefaults(text)).toEqual(mapOf(kept))
  })

  it("mark a library's privileged setting, which 0.9.0 would try to set", () => {
    const defaults = mapOf({
      'plpgsql.variable_conflict': 'use_column',
      lo_compat_privileges: 'on',
      'app.vat': '19',
    })
    const text = encodeDefaults(defaults, Infinity)
    // 0.9.0 takes the names as they come, and ignores one that no setting can have.
    expect([...new URLSearchParams(text).keys()].sort()).toEqual([
      '!plpgsql.variable_conflict',
      'app.vat',
      'lo_compat_privileges',
    ])
    expect(decodeDefaults(text)).toEqual(defaults)
  })

  it('are unknown after an empty response, and hold no zero byte', () => {
    for (const text of ['', '-']) expect(decodeDefaults(text) ?? decodeStamp(text)).toBeNull()
    expect(decodeDefaults('timezone=a%00b&xmloption=content')).toEqual(
      mapOf({ xmloption: 'content' }),
    )
  })
})
