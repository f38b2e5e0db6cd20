/** Checks what holds read-only clients. */
import { MeshError } from '../../../base/errors.ts'
import type { NodeOptions } from '../../../node/config/options.ts'
import { loadHttpTokens } from '../../../servers/access/tokens/tokens-file.ts'
import { presentUsers } from '../../../servers/access/users/core/users.ts'
import { loadUsers } from '../../../servers/access/users/users-file.ts'
import { READER_ROLE_REMEDY } from '../access/reader-role.ts'
import { type Finding, warn } from './finding.ts'

/** Warns of PostgreSQL databases on which read-only clients run as the node's role. */
export async function readerRoleFindings({
  databases,
  dataDir,
  peers,
}: NodeOptions): Promise<Finding[]> {
  const names = databases
    .filter(({ path }) => /^postgres(?:ql)?:/i.test(path) && !/[?&]reader=/.test(path))
    .map(({ name }) => name)
  if (names.length === 0) return []
  try {
    const users = presentUsers(await loadUsers(dataDir)).map(({ access }) => access)
    const clients = [...users, ...(await loadHttpTokens(dataDir))]
    if (peers.writes === 'all' && clients.every(({ writes }) => writes)) return []
  } catch (error) {
    // The check of the data folder reports a file that cannot be read.
    if (error instanceof MeshError) return []
    throw error
  }
  const text = `read-only users, tokens and peers run as the node's role on ${names.join(', ')}`
  return [warn('databases', text, READER_ROLE_REMEDY)]
}
