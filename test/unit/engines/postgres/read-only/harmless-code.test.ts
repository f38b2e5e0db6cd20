import { expect, it } from 'vitest'
import { showsEscape } from '../../../../../src/engines/postgres/read-only/harmless-code.ts'

it.each([
  ['BEGIN -- first\n LOCK TABLE orders; END', true],
  ['BEGIN /* first */ NOTIFY news; END', true],
  ["BEGIN PERFORM '--'; LOCK TABLE orders; END", true],
  ['BEGIN -- no lock here\n RETURN 1; END', false],
])('finds a command beside a comment in %j: %s', (code, escapes) => {
  expect(showsEscape(code)).toBe(escapes)
})
