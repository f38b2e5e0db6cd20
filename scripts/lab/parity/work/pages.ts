/** The short requests of a web application. */
import { ORDERS, PRODUCTS } from '../schema.ts'
import { type Work, work, type WorkDeps } from './work.ts'

const ORDER = 'total FROM orders WHERE tenant = $1 AND id = $2'
const RAISE = 'UPDATE orders SET total = total + 1 WHERE tenant = $1 AND id = $2 RETURNING total'
const OWN_TOTAL = "sum(total) FROM orders WHERE tenant = current_setting('app.tenant')::int"

const anyOrder = ({ tenant, chance }: WorkDeps): { values: number[] } => ({
  values: [tenant, chance.between(1, ORDERS)],
})

/** A migration widens the key, which is only a parameter here. */
const findProduct = ({ session, chance }: WorkDeps, name: string): Promise<void> =>
  session.read('name FROM products WHERE id = $1', { name, values: [chance.between(1, PRODUCTS)] })

const reads = work('page: reads', async (deps) => {
  const { session, tenant } = deps
  await session.read(ORDER, anyOrder(deps))
  await session.read(`id, total FROM orders WHERE tenant = ${tenant} ORDER BY total, id LIMIT 5`)
  await findProduct(deps, '')
  await session.read(`count(*) FROM scratch WHERE tenant = ${tenant}`)
})

const prepared = work('prepared: reads', async (deps) => {
  await findProduct(deps, 'product')
  await deps.session.read(ORDER, { ...anyOrder(deps), name: 'order' })
  await findProduct(deps, `product_${deps.chance.between(1, 30)}`)
})

export const PAGES: readonly Work[] = [
  ...Array<Work>(7).fill(reads),
  ...Array<Work>(3).fill(prepared),
  work('page: read after write', async (deps) => {
    const order = anyOrder(deps)
    await deps.session.ask(RAISE, order)
    await deps.chance.pick([deps.session, deps.other]).read(ORDER, order)
  }),
  work('page: BEGIN, read, write', async (deps) => {
    const { session, tenant, chance } = deps
    const paid = `count(*), sum(amount) FROM payments WHERE tenant = ${tenant}`
    await session.ask('BEGIN')
    await session.read(paid)
    await session.ask(`INSERT INTO payments VALUES (${tenant}, ${chance.between(1, 999)})`)
    await findProduct(deps, `product_${chance.between(1, 30)}`)
    await session.ask(chance.oneIn(5) ? 'ROLLBACK' : 'COMMIT')
    await session.read(paid)
  }),
  work('page: new connection', async (deps) => {
    await deps.other.read(ORDER, anyOrder(deps))
    deps.other.close()
    await deps.other.read(ORDER, anyOrder(deps))
  }),
  work("page: the application's own error", async ({ session }) => {
    await session.ask('SELECT 1 / (id - 1) FROM documents WHERE id = 1', {
      expectedSqlState: '22012',
    })
  }),
  work('tenant: SET search_path', async ({ session, tenant }) => {
    await session.ask(`SET search_path = tenant_${tenant}, public`)
    await session.read('name FROM profile')
    await session.read('name FROM profile', { name: 'profile', values: [] })
    await session.ask('RESET search_path')
    await session.read('name FROM profile', { name: 'profile', values: [] })
  }),
  work('tenant: SET LOCAL', async ({ session, tenant, chance }) => {
    await session.ask(chance.pick(['BEGIN', 'BEGIN READ ONLY']))
    await session.ask(`SET LOCAL search_path = tenant_${tenant}, public`)
    await session.read('name FROM profile')
    await session.ask('COMMIT')
    await session.read('name FROM profile')
  }),
  work('tenant: set_config', async ({ session, tenant, chance }) => {
    const begin = chance.pick(['BEGIN', 'BEGIN READ ONLY', null])
    if (begin !== null) await session.ask(begin)
    await session.ask(`SELECT set_config('app.tenant', $1, ${begin !== null})`, {
      values: [tenant],
    })
    await session.read(OWN_TOTAL)
    await session.ask(begin === null ? 'RESET app.tenant' : 'COMMIT')
  }),
]
