/** A workbook stores dates, times and durations as numbers of days. Only their format tells. */

export type NumberMeaning = 'number' | 'date' | 'time' | 'duration'

/** The formats that ECMA-376, 18.8.30, defines, those for East Asian languages included. */
const BUILT_IN: ReadonlyArray<readonly [first: number, last: number, NumberMeaning]> = [
  [14, 17, 'date'],
  [18, 21, 'time'],
  [22, 22, 'date'],
  [27, 31, 'date'],
  [32, 35, 'time'],
  [36, 36, 'date'],
  [45, 45, 'time'],
  [46, 46, 'duration'],
  [47, 47, 'time'],
  [50, 58, 'date'],
]

export function meaningOfBuiltIn(id: number): NumberMeaning {
  return BUILT_IN.find(([first, last]) => first <= id && id <= last)?.[2] ?? 'number'
}

/** @param code such as `yyyy-mm-dd`, `[h]:mm` or `0.0 "days"` */
export function meaningOfFormat(code: string): NumberMeaning {
  const withoutTexts = code.replace(/"[^"]*"|[\\_*]./g, '')
  if (/\[(?:h+|m+|s+)\]/i.test(withoutTexts)) return 'duration'
  const letters = withoutTexts.replace(/\[[^[\]]*\]|general|am\/pm|a\/p/gi, '').toLowerCase()
  // Digits belong to a date only as the fractions of a second.
  if (/[0#?]/.test(letters.replace(/s[.,]0+/g, 's'))) return 'number'
  if (/[yd]/.test(letters)) return 'date'
  if (/[hs]/.test(letters)) return 'time'
  return letters.includes('m') ? 'date' : 'number'
}
