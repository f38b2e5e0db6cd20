/** Repeats DuckDB's plain functions of text, to see what a query makes of a column's values. */

export type TextEdit = (text: string) => string

/** Matches a regular expression for one character. Running any other could stall the node. */
const ONE_CHARACTER =
  /^(?:\[\^?(?:[^\\[\]]|\\[^a-zA-Z0-9]|\\[ds])+\]|\\[Dds$.]|[^\\[\]().*+?^$|{}])\+?$/

/**
 * Returns undefined for any other function, and for arguments that it cannot follow.
 * @param given the constants after the text; undefined for one that is computed
 */
export function editOf(
  name: string,
  given: ReadonlyArray<string | undefined>,
): TextEdit | undefined {
  if (given.includes(undefined)) return undefined
  const [first = '', second = '', options = ''] = given
  const [start, count] = [Number(first), Number(second)]
  switch (name) {
    case 'lower':
      return (text) => text.toLowerCase()
    case 'upper':
      return (text) => text.toUpperCase()
    case 'replace':
      return second.length > first.length + 1 || first === ''
        ? undefined
        : (text) => text.split(first).join(second)
    case 'regexp_replace': {
      const pattern = second.length <= 1 ? characterPattern(first, options) : undefined
      return pattern && ((text) => text.replace(pattern, () => second))
    }
    case 'translate':
      return (text) =>
        text.replaceAll(/./gs, (one) =>
          first.includes(one) ? (second[first.indexOf(one)] ?? '') : one,
        )
    case 'trim':
    case 'ltrim':
    case 'rtrim':
      return given.length === 0 ? undefined : (text) => trimmed(text, first, name)
    case 'left':
      return (text) => text.slice(0, start)
    case 'right':
      return start === 0 ? undefined : (text) => text.slice(-start)
    case 'substr':
    case 'substring':
      if (start === 0 || count < 0) return undefined
      return (text) =>
        text.slice(start > 0 ? start - 1 : start).slice(0, second === '' ? undefined : count)
    case 'split_part':
      return count === 0
        ? undefined
        : (text) => text.split(first).at(count > 0 ? count - 1 : count) ?? ''
    default:
      return undefined
  }
}

function characterPattern(source: string, options: string): RegExp | undefined {
  if (!ONE_CHARACTER.test(source) || !/^g?$/.test(options)) return undefined
  try {
    return new RegExp(source, options)
  } catch {
    return undefined // DuckDB refuses such a range, too.
  }
}

function trimmed(text: string, characters: string, name: string): string {
  const isKept = (one: string): boolean => !characters.includes(one)
  const all = text.split('')
  const start = name === 'rtrim' ? 0 : all.findIndex(isKept)
  return start === -1
    ? ''
    : text.slice(start, name === 'ltrim' ? undefined : all.findLastIndex(isKept) + 1)
}
