/** Formats such as `00000` and `000-00-0000` show zeros that the stored number does not have. */

/** Returns a number as its format shows it, with all stored decimals; null if it is not padded. */
export type Padding = (number: string) => string | null

interface Section {
  readonly applies: (value: number) => boolean
  /** The places of digits and the texts before the decimal point; null if they add no zeros. */
  readonly tokens: readonly string[] | null
}

const TOKEN = /"[^"]*"|\[[^[\]]*\]|[\\_*].|general|./gi
const PLACE = /^[0#?]$/
/** Excel allows no longer format. */
const CODE_LENGTH_MAX = 255

/** Returns null for a format that shows no leading zeros. */
export function paddingOfFormat(code: string): Padding | null {
  const groups: string[][] = [[]]
  for (const token of code.slice(0, CODE_LENGTH_MAX).match(TOKEN) ?? [])
    if (token === ';') groups.push([])
    else groups.at(-1)?.push(/^general$/i.test(token) ? '#' : token)
  const sections = groups.map(readSection)
  if (sections.every(({ tokens }) => tokens === null)) return null
  return (number) => {
    const [, sign = '', digits, fraction = ''] = /^(-?)(\d+)(\.\d+)?$/.exec(number) ?? []
    const tokens = sections.find(({ applies }) => applies(Number(number)))?.tokens ?? null
    if (tokens === null || digits === undefined) return null
    const shown = fill(tokens, digits).replace(/\d(?=\D*$)/, (last) => last + fraction)
    return sign + shown
  }
}

function readSection(all: readonly string[]): Section {
  const [, operator, bound] = /\[([<>=]+)(-?[\d.]+)\]/.exec(all.join('')) ?? []
  const applies = (value: number): boolean =>
    operator?.includes('<=>'.charAt(Math.sign(value - Number(bound)) + 1)) ?? true
  const point = all.indexOf('.')
  const whole = point === -1 ? all : all.slice(0, point)
  const tokens = whole.filter((token) => !/^[[_*,]/.test(token))
  const isScaled = whole.at(-1) === ',' || all.some((token) => /^[%e/]$/i.test(token))
  return { applies, tokens: !isScaled && /^\D*0.*1/.test(fill(tokens, '1')) ? tokens : null }
}

/** Fills the places from the right. The first place takes all digits that remain. */
function fill(tokens: readonly string[], digits: string): string {
  const first = tokens.findIndex((token) => PLACE.test(token))
  let rest = digits
  return tokens.reduceRight((shown, token, at) => {
    if (!PLACE.test(token)) return token.replaceAll(/^["\\]|"$/g, '') + shown
    const taken = at === first ? rest : rest.slice(-1)
    rest = rest.slice(0, -1)
    return (taken === '' && token === '0' ? '0' : taken) + shown
  }, '')
}
