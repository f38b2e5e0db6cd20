import { join } from 'node:path'
import { OWNER_SECRET_FILE, readOwnerSecret } from '../../../servers/access/owner-secret.ts'
import type { CliContext } from '../../context.ts'

/** Prints what the node's own user needs to get in, if the system cannot recognize that user. */
export async function noteOwnerSecret(
  dataDir: string,
  { stderr }: Pick<CliContext, 'stderr'>,
): Promise<void> {
  const secret = await readOwnerSecret(dataDir)
  if (secret === null) return
  await stderr.write(
    `This system cannot tell which user connects, so you need this secret, as the token for the dashboard and HTTP, and as the password for PostgreSQL clients:\n  ${secret}\nIt is also in ${join(dataDir, OWNER_SECRET_FILE)}.\n`,
  )
}
