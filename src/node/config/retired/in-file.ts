/** Removes retired options from a parsed configuration file, and keeps the rest as it is. */
import type { Document } from 'yaml'
import { yaml } from '../../../base/files/yaml.ts'
import { covers, RETIRED_OPTIONS, type RetiredOption } from './options.ts'

/** Changes the document, and returns the rows that it had. */
export function removeFromDocument(
  document: Document,
  retired: readonly RetiredOption[] = RETIRED_OPTIONS,
): RetiredOption[] {
  const { isAlias, isMap } = yaml()
  const resolved = (node: unknown): unknown => (isAlias(node) ? node.resolve(document) : node)
  const remove = (option: RetiredOption, node: unknown, path: readonly string[]): boolean => {
    if (!isMap(node)) return false
    let hasRemoved = false
    node.items = node.items.filter(({ key, value: given }) => {
      // A key may name several levels at once, as in `routing.gate: …`.
      const names = String(key).split('.')
      if (!names.every((name, at) => path[at] === name || path[at] === '*')) return true
      const [value, rest] = [resolved(given), path.slice(names.length)]
      const isHit = rest.length === 0 ? covers(option, value) : remove(option, value, rest)
      hasRemoved ||= isHit
      // A group of options goes with its last option, but a database stays.
      const isEmptied = isMap(value) && value.items.length === 0 && path[0] !== '*'
      return !isHit || (rest.length > 0 && !isEmptied)
    })
    return hasRemoved
  }
  return retired.filter((option) => remove(option, document.contents, option.key.split('.')))
}
