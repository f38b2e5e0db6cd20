import { readFileSync } from 'node:fs'
import { loadModule, parseSync } from 'libpg-query'
import { expect, it } from 'vitest'
import { FAILING_SAMPLES, KINDS_WITHOUT_SAMPLE, SAMPLES } from './statement-samples.ts'

it('has a sample of each statement kind of the parser, or a reason', async () => {
  await loadModule()
  const types = readFileSync('node_modules/@pgsql/types/types.d.ts', 'utf8')
  const kinds = [...types.matchAll(/^export interface (\w+Stmt) /gm)].map(([, kind = '']) => kind)
  const trees = JSON.stringify(
    [...SAMPLES.flat(), ...FAILING_SAMPLES].map((sql): unknown => parseSync(sql)),
  )
  expect(kinds.filter((kind) => !trees.includes(`"${kind}":`)).sort()).toEqual(
    Object.keys(KINDS_WITHOUT_SAMPLE).sort(),
  )
})
