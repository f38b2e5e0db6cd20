/**
 * Runs docs/guides/library.md: the listeners of its first `sh` block at db2, then every line of
 * the second one at another node.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ERRORS } from '../../src/base/errors.ts'
import {
  type CommandResult,
  type RunningCommand,
  startRdb,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const guide = await readFile(
  join(fileURLToPath(new URL('../..', import.meta.url)), 'docs/guides/library.md'),
  'utf8',
)
const [listeners = [], senders = []] = [...guide.matchAll(/^```sh\n(.*?)^```$/gms)].map(
  ([, block = '']) => block.trimEnd().split('\n'),
)
const wordsOf = (line: string): string[] =>
  [...line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)]
    .map(([, double, single, plain]) => double ?? single ?? plain ?? '')
    .slice(1)

let mesh: TestMesh
let listening: readonly RunningCommand[]
const results: CommandResult[] = []
beforeAll(async () => {
  mesh = await TestMesh.create()
  const [db1, db2] = await mesh.startAll(['db1', 'db2'])
  if (db1 === undefined || db2 === undefined) throw new Error('both were started')
  listening = listeners.map((line) =>
    startRdb(wordsOf(line), { env: { REEDBASE_DATA_DIR: db2.dataDir } }),
  )
  // A request of a type without a handler fails, and changes nothing.
  for (const type of ['disk.free', 'news'])
    await until(`a handler of ${type}`, async () => {
      const { code } = await db1.rdbHere(['message:request', 'db2', type, 'ready?'])
      return code === 0
    })
  for (const line of senders)
    results.push(await startRdb(wordsOf(line), { env: { REEDBASE_DATA_DIR: db1.dataDir } }).ended)
})
afterAll(async () => {
  for (const { child } of listening) child.kill('SIGINT')
  await Promise.all(listening.map(({ ended }) => ended))
  await mesh.stop()
})

describe('docs/guides/library.md', () => {
  it('its commands do what it says', () => {
    const [free, sent, broadcast] = results
    expect(free).toMatchObject({ code: 0, stdout: expect.stringContaining('Filesystem') as string })
    expect(sent).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('has handled') as string,
    })
    // Nobody listens at db1.
    expect(broadcast).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/db1 +│ .*ERR_NO_HANDLER.*\n.*db2 +│ handled/) as string,
    })
    expect(listening[1]?.stdoutSoFar()).toBe(
      'db1: ready?\ndb1: closed today\ndb1: {"closed":true}\n',
    )
  })

  it('the codes that it names are there', () => {
    const codes = [...guide.matchAll(/`(ERR_\w+)`/g)].map(([, code = '']) => code)
    expect(codes.length).toBeGreaterThan(5)
    expect(codes.filter((code) => !Object.hasOwn(ERRORS, code))).toEqual([])
  })
})
