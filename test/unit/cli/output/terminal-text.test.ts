import { stripVTControlCharacters } from 'node:util'
import { expect, it } from 'vitest'
import { escapeControls, markOwn, terminalText } from '../../../../src/cli/output/terminal-text.ts'

const red = (text: string): string => `${markOwn('\u001b[31m')}${text}${markOwn('\u001b[39m')}`

it("keeps rdb's colours, and shows the same sequences in data as text", () => {
  expect(terminalText(red('a\u001b[31mb'))).toBe('\u001b[31ma\\u001b[31mb\u001b[39m')
})

it('escapes what moves the cursor or reorders a line, except line feeds and tabs', () => {
  expect(terminalText('\r\b\u009b\u202e\u0007\n\tü')).toBe('\\r\\u0008\\u009b\\u202e\\u0007\n\tü')
})

it('leaves a text that can be measured', () => {
  expect(stripVTControlCharacters(escapeControls(red('\u001b[2J')))).toBe('\\u001b[2J')
})

it('keeps the meaning of JSON', () => {
  const value = { text: '\u001b\u009b\u2028\\\u007f' }
  expect(JSON.parse(terminalText(JSON.stringify(value)))).toEqual(value)
})
