/**
 * What database tools send before they show anything, from their public sources, is answered for
 * both kinds of database. `first-statements.json` names the sources.
 */
import { readFile } from 'node:fs/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { SampleNode, sampleDatabases } from '../../../../support/processes/sample-node.ts'

interface Tool {
  readonly client: string
  readonly source: string
  readonly statements: readonly string[]
  /** Statements that show the tool what it can do without where they are refused. */
  readonly trials?: readonly string[]
}
const tools = JSON.parse(
  await readFile(new URL('first-statements.json', import.meta.url), 'utf8'),
) as readonly Tool[]

let sample: SampleNode
beforeAll(async () => {
  sample = await SampleNode.start()
})
afterAll(async () => {
  await sample.stop()
})

/** Each statement that is refused, with the reason. */
async function refusals(
  { statements, trials = [] }: Tool,
  database: string,
  isExtended: boolean,
): Promise<string[]> {
  const { host, port } = sample
  const client = new pg.Client({ host, port, database, user: 'mesh' })
  await client.connect()
  for (const text of trials) await client.query(text).catch(() => undefined)
  const refused: string[] = []
  for (const text of statements) {
    // The extended protocol takes one statement at a time.
    const isOne = !/;\s*\S/.test(text)
    await client
      .query(isExtended && isOne ? { text, values: [] } : { text })
      .catch((error: Error) => refused.push(`${error.message}: ${text}`))
  }
  await client.end()
  return refused
}

describe.each(sampleDatabases)('with the database %s', (database) => {
  it.each(tools)('$client is answered', async (tool) => {
    expect(await refusals(tool, database, false)).toEqual([])
    expect(await refusals(tool, database, true)).toEqual([])
  })
})
