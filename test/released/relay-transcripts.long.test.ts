/**
 * What clients of the relay get from real servers, beside what they got from 0.6.0. To record a
 * release, set `RECORD_FROM` to its built checkout.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { LEVELS, PROGRAMS } from '../simulation/relay/programs.ts'
import { ScriptedClient } from '../simulation/relay/scripted-client.ts'
import { TestMesh, until } from '../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../support/processes/postgres.ts'
import { RawClient } from '../support/processes/relay-server.ts'

const RECORDED = new URL('0.6.0/relay-transcripts.json', import.meta.url)
const checkout = process.env['RECORD_FROM']
const SCHEMA = `CREATE TABLE notes (id int);
CREATE VIEW t AS SELECT count(*), coalesce(current_setting('app.tenant', true), '') AS tenant FROM notes;
CREATE RULE adds AS ON INSERT TO t DO INSTEAD INSERT INTO notes VALUES (new.count)`

/** The answers that differ from those of 0.6.0: the program, its batch and today's answer. */
const CHANGED: [program: string, batch: number, answer: RegExp][] = [
  // It gave the value of the first run.
  ['a prepared SHOW', 3, /DataRow strong/],
  // It failed as well.
  ['a hint that was refused in a block', 3, /DataRow 0/],
  // The same error came after BindComplete.
  ['a hint that was refused in a block', 1, /ParseComplete, ErrorResponse 25001/],
]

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
      ...(checkout && { checkout }),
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

  it('equal those of 0.6.0, except for the listed changes', async () => {
    const found: Record<string, string[]> = {}
    for (const [name, batches] of Object.entries({ ...PROGRAMS, ...LEVELS })) {
      found[name] = await transcriptOf(batches, port, 'one')
      // A replica may lack the DELETE for a client that accepts old rows.
      if (!(name in LEVELS)) expect(await transcriptOf(batches, port, 'all')).toEqual(found[name])
    }
    if (checkout !== undefined) await writeFile(RECORDED, `${JSON.stringify(found, null, 1)}\n`)
    const recorded = JSON.parse(await readFile(RECORDED, 'utf8')) as typeof found
    for (const [name, batch, answer] of checkout ? [] : CHANGED) {
      expect(found[name]?.splice(batch, 1)[0]).toMatch(answer)
      expect(recorded[name]?.splice(batch, 1)[0]).not.toMatch(answer)
    }
    expect(found).toEqual(recorded)
  })

  it.each(Object.entries(PROGRAMS))('equal that of the server itself: %s', async (_, batches) => {
    const direct = await transcriptOf(batches, primary.port, 'postgres')
    expect(await transcriptOf(batches, port, 'all')).toEqual(direct)
  })
})
