/** Stands for `vitest` in runner.mjs: it collects the tests, and has Vitest's own `expect`. */
import { format } from 'node:util'

export { expect, vi } from 'vitest'

/** The tests that the last imported file has defined. */
export const collected = []
/** The callbacks of the running test. */
export const cleanUps = []
const suites = []

export const describe = withEach((name, define) => {
  suites.push(name)
  define()
  suites.pop()
})

export const it = withEach((name, run) => {
  collected.push({ name: [...suites, name].join(' '), run })
})

export function onTestFinished(cleanUp) {
  cleanUps.push(cleanUp)
}

function withEach(define) {
  const each = (rows) => (name, run) => {
    for (const [index, row] of rows.entries()) {
      const values = Array.isArray(row) ? row : [row]
      const shown = values.slice(0, name.match(/%[sidj]/g)?.length ?? 0)
      const title = format(name.replace('%#', index), ...shown).replace(
        /\$(\w+)/g,
        (_, key) => row[key],
      )
      define(title, () => run(...values))
    }
  }
  return Object.assign(define, { each })
}
