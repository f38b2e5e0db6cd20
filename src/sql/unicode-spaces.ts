/**
 * DuckDB replaces Unicode spaces before it parses, in a pass that knows only part of the syntax: it
 * overlooks block comments, backslashes and dollars within names. After a comment with one quote in
 * it, the spaces stay and are letters. That decides where an E'…' begins, so the lexer has to make
 * the same mistakes.
 */

const UNICODE_SPACE = /[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]/
/** A space, a quote, a line comment, or a dollar with what DuckDB's pass takes for its tag. */
const STOP = new RegExp(
  String.raw`${UNICODE_SPACE.source}|['"]|--[^\n\r]*|\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$?`,
  'g',
)

export function hasUnicodeSpace(text: string): boolean {
  return UNICODE_SPACE.test(text)
}

/** Returns the text that DuckDB's parser gets, but with one space for each, so positions stay. */
export function blankUnicodeSpaces(sql: string): string {
  if (!hasUnicodeSpace(sql)) return sql
  let blanked = ''
  let from = 0
  STOP.lastIndex = 0
  for (let stop = STOP.exec(sql); stop !== null; stop = STOP.exec(sql)) {
    const { 0: text, index } = stop
    const isTag = text.length > 1 && text.startsWith('$') && text.endsWith('$')
    if (isTag || text === "'" || text === '"') {
      // The last dollar of a tag counts twice: it may begin the closing tag, or the next opening
      // one.
      const shared = isTag ? 1 : 0
      const close = sql.indexOf(text, STOP.lastIndex - shared)
      if (close < 0) break
      STOP.lastIndex = close + text.length - shared
    } else if (text.length === 1 && text !== '$') {
      // The pass stops two bytes before the end, which is the length of a no-break space.
      if (text === '\u00a0' && index === sql.length - 1) break
      blanked += `${sql.slice(from, index)} `
      from = index + 1
    }
  }
  return blanked + sql.slice(from)
}
