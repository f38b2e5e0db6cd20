import type { TableDifferenceView } from '../../src/databases/views.ts'

/** The table `orders` of `users`, which `far` has otherwise than `near`. */
export const differingOrders: TableDifferenceView = {
  database: 'users',
  table: 'orders',
  contents: [
    { digest: 'aaaaaa', isMissing: false, nodes: ['near'] },
    { digest: 'bbbbbb', isMissing: false, nodes: ['far'] },
  ],
  sinceWallMs: 1_000,
  summary: 'orders has other rows or columns on far than on near',
}
