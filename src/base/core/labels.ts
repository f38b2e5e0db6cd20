/**
 * Labels of members: `gpu=a100`, or `ssd` with an empty value. Operators set them, members sign
 * them with their record, and queries and rules name them.
 */

/** The labels of one member, by key. */
export type Labels = Readonly<Record<string, string>>

/** Maximum labels of a member. They are few and short, so that its record fits a datagram. */
export const LABELS_MAX = 16
/** Maximum characters of all labels together, each written as `key=value`. */
export const LABELS_CHARACTERS_MAX = 512

/** Keys start with a letter, because JavaScript objects reorder keys that are integers. */
const keyForm = /^[A-Za-z][A-Za-z0-9._-]{0,62}$/
const valueForm = /^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,62})?$/

export type Label = readonly [key: string, value: string]

/** Reads `key=value`, `key:value` or `key`; null for any other form. */
export function readLabel(text: string): Label | null {
  const [, key = text, value = ''] = /^([^=:]*)[=:](.*)$/s.exec(text) ?? []
  return keyForm.test(key) && valueForm.test(value) ? [key, value] : null
}

function writeLabel([key, value]: Label): string {
  return value === '' ? key : `${key}=${value}`
}

/** Every label as text, in the order of the keys. */
export function labelTexts(labels: Labels = {}): readonly string[] {
  return Object.entries(labels).map(writeLabel).toSorted()
}

/** Returns why the labels are invalid, or null. */
export function labelsFault(labels: ReadonlyArray<Label>): string | null {
  if (labels.length > LABELS_MAX) return `more than ${LABELS_MAX} labels`
  if (new Set(labels.map(([key]) => key)).size < labels.length) return 'a label is given twice'
  if (labels.some(([key, value]) => !keyForm.test(key) || !valueForm.test(value)))
    return 'a label is malformed'
  return labels.map(writeLabel).join('').length > LABELS_CHARACTERS_MAX
    ? `the labels take more than ${LABELS_CHARACTERS_MAX} characters`
    : null
}

/** A condition on labels; `value` null accepts any. */
export type WantedLabel = readonly [key: string, value: string | null]

/** Reads `key=value` and `key:value`, or `key` for any value; null for any other form. */
export function readWantedLabel(text: string): WantedLabel | null {
  const label = readLabel(text)
  return label === null || /[=:]/.test(text) ? label : [label[0], null]
}

export function hasLabels(wanted: readonly WantedLabel[], labels: Labels = {}): boolean {
  return wanted.every(
    ([key, value]) => Object.hasOwn(labels, key) && (value === null || labels[key] === value),
  )
}
