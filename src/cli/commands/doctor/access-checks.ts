/** Checks whether HTTP lets in clients without credentials, and what holds read-only clients. */
import { MeshError } from '../../../base/errors.ts'
import { silentLog } from '../../../base/log.ts'
import type { NodeOptions } from '../../../node/config/options.ts'
import { loadHttpTokens } from '../../../servers/access/tokens/tokens-file.ts'
import { presentUsers } from '../../../servers/access/users/core/users.ts'
import { loadUsers } from '../../../servers/access/users/users-file.ts'
import { loadProtection, requiresToken } from '../../../servers/http/protection/protection.ts'
import type { LocalNode } from '../../local-node.ts'
import { OPEN_HTTP_REMEDY, OPEN_HTTP_RISK } from '../access/open-http.ts'
import { READER_ROLE_REMEDY } from '../access/reader-role.ts'
import { type Finding, ok, warn } from './finding.ts'
import { entriesOf } from '../../../databases/options.ts'

/**
 * Asks the running node, or else reads the options of its next start. Open HTTP is the default, and
 * becomes a warning once PostgreSQL clients need a password.
 */
export async function httpAccessFindings(
  options: NodeOptions,
  running: LocalNode | null,
): Promise<Finding[]> {
  try {
    const isOpen = (await running?.ask('status'))?.isHttpOpen ?? (await wouldBeOpen(options))
    if (!isOpen) return []
    const hasUsers = presentUsers(await loadUsers(options.dataDir)).length > 0
    if (!hasUsers && !entriesOf(options).some(({ path }) => /[?&]roles=server\b/.test(path)))
      return [ok('http', 'HTTP is open to this host without a token; http.requireToken closes it')]
    const text = `PostgreSQL clients need a password, but HTTP needs no token: ${OPEN_HTTP_RISK}`
    return [warn('http', text, OPEN_HTTP_REMEDY)]
  } catch (error) {
    // The checks of the start, the data folder and the mesh report these errors.
    if (error instanceof MeshError && running?.signal.aborted !== true) return []
    throw error
  }
}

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

async function wouldBeOpen({ http, dataDir }: NodeOptions): Promise<boolean> {
  if (http.listen === 'off') return false
  return !requiresToken(await loadProtection(http, { dataDir, log: silentLog }))
}
