/** Labels as options: `gpu=a100` in a flag, a mapping or a list in the configuration file. */
import { type Label, type Labels, labelsFault, readLabel } from './core/labels.ts'
import { MeshError } from '../../base/errors.ts'
import type { Form } from '../../base/options/forms.ts'

export const memberLabel: Form<Label> = {
  placeholder: 'key=value',
  allowed:
    'key=value or key, each up to 63 letters, digits, dots, hyphens and underscores, a letter first in the key; repeat --label for each',
  read: (value) => (typeof value === 'string' ? readLabel(value) : null),
}

/** Turns the configuration file's mapping into the list that flags give; other values stay. */
export function labelsOfMapping(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.entries(value as object).map(([key, item]: [string, unknown]) =>
    item === null || item === '' ? key : `${key}=${String(item)}`,
  )
}

/** @throws MeshError ERR_OPTION_INVALID */
export function labelsOf(given: readonly Label[]): Labels {
  const fault = labelsFault(given)
  if (fault !== null)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `labels (${given.map(([key]) => key).join(', ')}): ${fault}`,
      {
        nextStep: 'Give each key one value, and keep labels few and short.',
      },
    )
  return Object.fromEntries(given.toSorted(([a], [b]) => (a < b ? -1 : 1)))
}
