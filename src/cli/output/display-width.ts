/** The width of a text on a terminal. */
import stringWidth from 'string-width'

/** Latin, Greek and Cyrillic letters, digits and signs, each one column wide. */
const plain = /^[\x20-\x7e\xa0-\xac\xae-\u02ff\u0370-\u0482\u048a-\u052f]*$/
// Control characters, line separators, and marks that change the direction of text.
const unsafe = /[\u0000-\u001f\u007f-\u009f\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/g
const segmenter = new Intl.Segmenter('en', { granularity: 'grapheme' })
const escapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Escapes characters that would move the cursor, set colours or reorder a line. */
export function visible(text: string): string {
  if (plain.test(text)) return text
  return text.replace(
    unsafe,
    (character) =>
      escapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

export function displayWidth(text: string): number {
  return plain.test(text) ? text.length : stringWidth(text)
}

/** Returns the longest prefix that leaves room for an ellipsis, with the ellipsis. */
export function cutToWidth(text: string, width: number): string {
  let shown = ''
  let used = 0
  for (const { segment } of segmenter.segment(text)) {
    used += stringWidth(segment)
    if (used > width - 1) break
    shown += segment
  }
  return `${shown}…`
}

/** Returns the longest suffix that leaves room for an ellipsis, with the ellipsis. */
export function cutStartToWidth(text: string, width: number): string {
  let shown = ''
  let used = 0
  for (const { segment } of [...segmenter.segment(text)].reverse()) {
    used += stringWidth(segment)
    if (used > width - 1) break
    shown = `${segment}${shown}`
  }
  return `…${shown}`
}
