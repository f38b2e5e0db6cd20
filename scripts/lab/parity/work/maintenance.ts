/** VACUUM and migrations. They lock only tables that others hold briefly, and change no answer. */
import { type Work, work } from './work.ts'

export const VACUUM = work('maintenance: VACUUM', async ({ session, tenant }) => {
  await session.ask(`UPDATE orders SET total = total + 1 WHERE tenant = ${tenant}`)
  await session.ask('VACUUM orders')
})

export const MIGRATIONS: readonly Work[] = [
  work('migration: add column', async ({ session, index }) => {
    await session.ask(`ALTER TABLE products ADD extra_${index} int DEFAULT ${index}`)
    await session.read('* FROM products WHERE id = 1')
  }),
  work('migration: widen key', async ({ session }) => {
    await session.ask('ALTER TABLE products ALTER id TYPE bigint')
    await session.read('max(id) FROM products')
  }),
  work('migration: create index', async ({ session, index }) => {
    await session.ask(`CREATE INDEX products_${index} ON products (name)`)
    await session.read('min(name) FROM products')
  }),
  work('migration: TRUNCATE', async ({ session, tenant }) => {
    await session.ask(`INSERT INTO scratch SELECT ${tenant}, generate_series(1, 100)`)
    await session.read('count(*) FROM scratch')
    await session.ask('TRUNCATE scratch')
    await session.read('count(*) FROM scratch')
  }),
]
