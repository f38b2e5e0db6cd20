import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

// This can fail only under an old Node, where CI runs it, too.
it('keeps a time limit through garbage collections', () => {
  const program = `
    import { anySignal } from '${new URL('../../../dist/base/any-signal.js', import.meta.url).href}'
    const collections = setInterval(gc, 10)
    anySignal([anySignal([AbortSignal.timeout(300)])]).onabort = ({ target }) => {
      console.log(target.reason.name)
      clearInterval(collections)
    }`
  const args = ['--expose-gc', '--input-type=module', '-e', program]
  expect(String(execFileSync(process.execPath, args, { timeout: 30_000 }))).toBe('TimeoutError\n')
})
