/** Checks shared by the messages and the plan of a restart. */

const TEXT_CHARACTERS_MAX = 2_000

/**
 * Removes control characters except line breaks: they could control the terminal that shows the
 * text.
 */
export function cleanText(text: string): string {
  return text.slice(0, TEXT_CHARACTERS_MAX).replaceAll(/[^\P{Cc}\n]/gu, ' ')
}

export function isPlanId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{16}$/.test(value)
}
