/**
 * Programs in Python, Java and Go use the mesh by their own PostgreSQL clients. Each prints for a
 * DuckDB file and for a PostgreSQL server what `programs/expected` has.
 */
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { SampleNode, sampleDatabases } from '../../../../support/processes/sample-node.ts'
import { announceMissing, clientPrograms } from './client-programs.ts'

let sample: SampleNode
let securedSample: SampleNode
beforeAll(async () => {
  sample = await SampleNode.start()
  securedSample = await SampleNode.start({ isSecured: true })
})
afterAll(async () => {
  await sample.stop()
  await securedSample.stop()
})

for (const { client, packages, command, env } of clientPrograms) {
  if (command === null) announceMissing(client, packages)
  describe.skipIf(command === null)(client, () => {
    const run = async (through: SampleNode, database: string): Promise<void> => {
      const [file = '', ...args] = command ?? []
      const name = client.toLowerCase().replace('/', '')
      const expected = new URL(`programs/expected/${name}.txt`, import.meta.url)
      const { code, stdout, stderr } = await through.run(file, args, database, { env: env ?? {} })
      expect([code, stdout], stderr).toEqual([0, await readFile(expected, 'utf8')])
    }
    it.each(sampleDatabases)('works with the database %s', async (database) => {
      await run(sample, database)
    })
    it('logs in with a password over TLS', async () => {
      await run(securedSample, 'shop')
    })
  })
}
