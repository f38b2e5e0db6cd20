/**
 * Programs in Python, Java and Go use the mesh by their own PostgreSQL clients. Each prints for a
 * DuckDB file and for a PostgreSQL server what `programs/expected` has.
 */
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClientsDoor, doorDatabases } from '../../../../support/processes/sample-node.ts'
import { announceMissing, clientPrograms } from './client-programs.ts'

let door: ClientsDoor
let securedDoor: ClientsDoor
beforeAll(async () => {
  door = await ClientsDoor.start()
  securedDoor = await ClientsDoor.start({ isSecured: true })
})
afterAll(async () => {
  await door.stop()
  await securedDoor.stop()
})

for (const { client, packages, command, env } of clientPrograms) {
  if (command === null) announceMissing(client, packages)
  describe.skipIf(command === null)(client, () => {
    const run = async (through: ClientsDoor, database: string): Promise<void> => {
      const [file = '', ...args] = command ?? []
      const name = client.toLowerCase().replace('/', '')
      const expected = new URL(`programs/expected/${name}.txt`, import.meta.url)
      const { code, stdout, stderr } = await through.run(file, args, database, { env: env ?? {} })
      expect([code, stdout], stderr).toEqual([0, await readFile(expected, 'utf8')])
    }
    it.each(doorDatabases)('works with the database %s', async (database) => {
      await run(door, database)
    })
    it('logs in with a password over TLS', async () => {
      await run(securedDoor, 'shop')
    })
  })
}
