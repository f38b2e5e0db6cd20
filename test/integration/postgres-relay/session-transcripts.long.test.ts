/**
 * What clients of the relay get from real servers. After an intended change, run this file with
 * `--update`, and review the difference in session-transcripts.txt.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { LEVELS, PROGRAMS } from '../../simulation/relay/programs.ts'
import { ScriptedClient } from '../../simulation/relay/scripted-client.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { RawClient } from '../../support/processes/relay-server.ts'

const SCHEMA = `CREATE TABLE notes (id int);
CREATE VIEW t AS SELECT count(*), coalesce(current_setting('app.tenant', true), '') AS tenant FROM notes;
CREATE RULE adds AS ON INSERT TO t DO INSTEAD INSERT INTO notes VALUES (new.count)`

describe.skipIf(postgresBin === null)('the transcripts of relayed sessions', () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let port: number

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
    const both = `postgres://mesh@127.0.0.1:${primary.port},127.0.0.1:${replica.port}/postgres`
    const node = await mesh.start('app', {
      args: ['--postgres-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `one=${primary.url('postgres')}`, '--db', `all=${both}?servers=all`],
    })
    await node.ready()
    const address = await until('the address', async () => (await node.status()).postgres)
    port = Number(address.split(':')[1])
  })
  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  /** Returns a line for each batch. */
  async function transcriptOf(batches: string[], at: number, database: string) {
    await primary.sql('DELETE FROM notes')
    const { raw } = await RawClient.open(at, { user: 'mesh', database })
    await raw.query('SELECT * FROM t')
    const script = new ScriptedClient(batches, [], () => undefined)
    const lines: string[] = []
    while (lines.length < batches.length) {
      const sent = [script.next()]
      while (sent.at(-1)?.batch.endsWith(' &')) sent.push(script.next())
      raw.send(...sent.map(({ messages }) => messages))
      for (const { batch } of sent) {
        const answer = await raw.until('ReadyForQuery')
        script.handleLines(answer)
        lines.push(`${batch} => ${answer.join(', ')}`)
      }
    }
    raw.close()
    return lines
  }

  it('equal the recorded ones', async () => {
    const sections: string[] = []
    for (const [name, batches] of Object.entries({ ...PROGRAMS, ...LEVELS })) {
      const lines = await transcriptOf(batches, port, 'one')
      // A replica may lack the DELETE for a client that accepts old rows.
      if (!(name in LEVELS)) expect(await transcriptOf(batches, port, 'all')).toEqual(lines)
      sections.push(`# ${name}\n${lines.join('\n')}\n`)
    }
    await expect(sections.join('\n')).toMatchFileSnapshot('session-transcripts.txt')
  })

  it.each(Object.entries(PROGRAMS))('equal that of the server itself: %s', async (_, batches) => {
    const direct = await transcriptOf(batches, primary.port, 'postgres')
    expect(await transcriptOf(batches, port, 'all')).toEqual(direct)
  })
})
