/** Read-only requests as drivers and API servers send them. */
import { client } from '../../../../test/support/postgres-messages.ts'
import { SERVER } from '../session.ts'
import { type Work, work } from './work.ts'

const FETCH_SIZE = 100
const totalOf = (tenant: number): string => `sum(total) FROM orders WHERE tenant = ${tenant}`

export const DRIVERS: readonly Work[] = [
  work('driver: PDO', async ({ session, tenant, index }) => {
    await session.ask('BEGIN READ ONLY')
    for (const name of [`pdo_stmt_${2 * index}`, `pdo_stmt_${2 * index + 1}`]) {
      await session.read(totalOf(tenant), { name, values: [] })
      await session.ask(`DEALLOCATE ${name}`)
    }
    await session.read('count(*) FROM products')
    await session.ask('COMMIT')
  }),
  work('driver: JDBC with a fetch size', async ({ session, tenant, index }) => {
    const [rest, portal] = [`id FROM orders WHERE tenant = ${tenant} ORDER BY id`, `C_${index}`]
    const begin = [client.parse('BEGIN READ ONLY'), client.bind(), client.execute()]
    const query = [client.parse(`SELECT ${SERVER}, ${rest}`), client.bind({ portal })]
    await session.read(rest, { messages: [...begin, ...query, client.execute(portal, FETCH_SIZE)] })
    const commit = [client.parse('COMMIT'), client.bind(), client.execute()]
    await session.ask('COMMIT', { messages: [client.closePortal(portal), ...commit] })
  }),
  work('driver: PostgREST with now() in a view', async ({ session, tenant }) => {
    await session.ask('BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY')
    await session.ask("SELECT set_config('request.tenant', $1, true)", { values: [tenant] })
    await session.read('count(*) FROM own_past_orders', { name: 'api', values: [] })
    await session.ask('COMMIT')
  }),
]
