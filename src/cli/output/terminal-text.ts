/**
 * Shows the control characters of data as text, while the colours of rdb stay colours. Texts mix
 * both, so rdb's own escape sequences carry a random mark until they are written.
 */
import { visible } from './display-width.ts'

/** The mark is a list of parameters, so code that measures or cuts a text still skips it. */
const ownStart = `\u001b[${Array.from({ length: 4 }, () => Math.floor(Math.random() * 1e4)).join(';')};`
/** The characters that `visible` escapes, except for tabs and line feeds. */
const control =
  /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/g

/** Marks the escape sequences of a text without data as rdb's own. */
export function markOwn(sequences: string): string {
  return sequences.replaceAll('\u001b[', ownStart)
}

/** Escapes control characters, and keeps marked sequences. A second call changes nothing. */
export function escapeControls(text: string): string {
  return text.replace(control, (character, at: number) =>
    text.startsWith(ownStart, at) ? character : visible(character),
  )
}

/** Returns what the terminal gets: data as text, and rdb's own sequences without their mark. */
export function terminalText(text: string): string {
  return escapeControls(text).replaceAll(ownStart, '\u001b[')
}
