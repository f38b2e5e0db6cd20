/** Turns a reason into a sentence: reasons begin in lower case, as they follow a colon in logs. */
export function asSentence(reason: string): string {
  const text = reason.trim()
  if (text === '') return ''
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? '' : '.'}`
}
