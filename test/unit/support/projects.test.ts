import { globSync } from 'node:fs'
import { expect, it } from 'vitest'
import config from '../../../vitest.config.ts'

it('each test file belongs to one project of Vitest', () => {
  const projects = config.test?.projects as Array<{ test: { include: string[] } }>
  const files = projects.flatMap(({ test }) => globSync(test.include))
  expect(files.sort()).toEqual(globSync('test/**/*.test.ts').sort())
})
