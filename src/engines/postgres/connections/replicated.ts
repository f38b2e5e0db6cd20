import type pg from 'pg'
import { MeshError } from '../../../base/errors.ts'

/**
 * Runs a commit or a prepare. If somebody cancels its wait for a synchronous standby, the server
 * reports success with a warning, although a failover may undo it.
 * @throws MeshError ERR_QUERY_AMBIGUOUS after that warning; the errors of `work`
 */
export async function replicated<T>(client: pg.ClientBase, work: () => Promise<T>): Promise<T> {
  const warnings: string[] = []
  const onNotice = ({
    routine,
    message,
  }: Pick<pg.DatabaseError, 'routine'> & { message: string | undefined }): void => {
    if (routine === 'SyncRepWaitForLSN') warnings.push(message ?? '')
  }
  client.on('notice', onNotice)
  try {
    const result = await work()
    if (warnings.length === 0) return result
    throw new MeshError('ERR_QUERY_AMBIGUOUS', `no replica has confirmed it: ${warnings.join()}`)
  } finally {
    client.removeListener('notice', onNotice)
  }
}
