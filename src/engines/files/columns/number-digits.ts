/** Tells whether a DOUBLE keeps the digits of a number that is written with a decimal point. */

/** Whether the number has the digits of the shortest text of a DOUBLE. */
export function isShortestDouble(number: string): boolean {
  const shortest = String(Number(number))
  return shortest === number || significantDigits(shortest) === significantDigits(number)
}

/**
 * Whether a DOUBLE printed with as many digits is the same number. Some programs write more digits
 * of a DOUBLE than it needs.
 */
export function keepsDigits(number: string): boolean {
  const value = Number(number)
  const digits = significantDigits(number)
  return digits.length <= 100 && significantDigits(value.toPrecision(digits.length || 1)) === digits
}

/** Whether the number is an integer in the range in which DOUBLEs have gaps between integers. */
export function isUnsafeInteger(number: string): boolean {
  return /^-?[0-9]{16,}$/.test(number) && !Number.isSafeInteger(Number(number))
}

/** The digits before the exponent, without zeros at either end. */
export function significantDigits(number: string): string {
  const digits = number.replace(/[eE].*/, '').replaceAll(/[-+.]/g, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return digits.slice(0, end).replace(/^0+/, '')
}
