/**
 * The binary format of `numeric`: how many groups of four digits follow, the power of 10,000 of the
 * first one, the sign, the digits after the point, then the groups. Each number has 16 bits.
 */

const SIGNS = { '+': 0x0000, '-': 0x4000, NaN: 0xc000, Infinity: 0xd000, '-Infinity': 0xf000 }
const GROUP_DIGITS = 4

/** @throws RangeError */
export function writeNumeric(text: string): Buffer {
  if (text === 'NaN' || text === 'Infinity' || text === '-Infinity')
    return wordsOf([0, 0, SIGNS[text], 0])
  const [, sign, whole = '', fraction = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(text) ?? []
  if (sign === undefined) throw new RangeError(`not a number: ${text.slice(0, 80)}`)
  const padded = whole.padStart(Math.ceil(whole.length / GROUP_DIGITS) * GROUP_DIGITS, '0')
  const groups = (padded + fraction.padEnd(Math.ceil(fraction.length / 4) * 4, '0'))
    .match(/\d{4}/g)
    ?.map(Number) as number[]
  let weight = padded.length / GROUP_DIGITS - 1
  while (groups[0] === 0) {
    groups.shift()
    weight--
  }
  while (groups.at(-1) === 0) groups.pop()
  const isZero = groups.length === 0
  return wordsOf([
    groups.length,
    isZero ? 0 : weight,
    sign === '-' && !isZero ? SIGNS['-'] : SIGNS['+'],
    fraction.length,
    ...groups,
  ])
}

function wordsOf(words: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(2 * words.length)
  words.forEach((word, index) => bytes.writeUInt16BE(word & 0xffff, 2 * index))
  return bytes
}

/** @throws RangeError */
export function readNumeric(bytes: Buffer): string {
  const count = bytes.readUInt16BE(0)
  const weight = bytes.readInt16BE(2)
  const sign = bytes.readUInt16BE(4)
  const scale = bytes.readUInt16BE(6)
  for (const name of ['NaN', 'Infinity', '-Infinity'] as const)
    if (sign === SIGNS[name]) return name
  const group = (power: number): string => {
    const index = weight - power
    const value = index >= 0 && index < count ? bytes.readUInt16BE(8 + 2 * index) : 0
    return String(value).padStart(GROUP_DIGITS, '0')
  }
  let whole = ''
  for (let power = weight; power >= 0; power--) whole += group(power)
  let fraction = ''
  for (let power = -1; fraction.length < scale; power--) fraction += group(power)
  const digits = `${whole.replace(/^0+(?=\d)/, '') || '0'}${scale === 0 ? '' : `.${fraction.slice(0, scale)}`}`
  return sign === SIGNS['-'] ? `-${digits}` : digits
}

/** Removes the zeros that a fixed scale adds. `text` has a decimal point. */
export function withoutPadding(text: string): string {
  return text.replace(/\.?(?<!0)0*$/, '')
}
