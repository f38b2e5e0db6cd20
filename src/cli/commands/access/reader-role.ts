/** Tells administrators that a second role protects a PostgreSQL database better than the node. */
import { MeshError } from '../../../base/errors.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'

export const READER_ROLE_REMEDY =
  'A second role with only SELECT is stronger: name it with ?reader=ROLE in the URL of the database (docs/guides/postgresql-reference.md, "Read-only clients").'

/** Prints the note for a new read-only client, unless the local node has only other databases. */
export async function noteReaderRole(node: LocalNode, { stderr }: CliContext): Promise<void> {
  try {
    const { databases, listedServers } = await node.ask('status')
    if (
      listedServers.length === 0 &&
      databases.length > 0 &&
      databases.every(({ engine }) => engine === 'duckdb')
    )
      return
  } catch (error) {
    if (!(error instanceof MeshError && error.code === 'ERR_NO_NODE')) throw error
  }
  await stderr.write(
    `note: on PostgreSQL servers a read-only client runs as the node's role by default, and only harmless statements pass. ${READER_ROLE_REMEDY}\n`,
  )
}
