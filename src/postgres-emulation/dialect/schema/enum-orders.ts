/**
 * The `enumsortorder` of labels. PostgreSQL keeps these numbers when it adds a label between
 * others. Unless they count from 1, the type's comment holds them.
 */
import type { EngineObject } from '../../catalog/engine-objects.ts'
import { commentOn, qualified, type TableName } from '../../../sql/schema/table.ts'
import { textsOf } from './tables.ts'

const counted = (items: readonly unknown[]): number[] => items.map((_, at) => at + 1)

export function ordersOf({ labels, comment }: EngineObject): number[] {
  const stored = /^enumsortorder (.+)$/.exec(String(comment))?.[1]?.split(' ').map(Number)
  return stored?.length === textsOf(labels).length ? stored : counted(textsOf(labels))
}

export function withOrderAt(orders: readonly number[], place: number): number[] {
  if (place >= orders.length) return [...orders, (orders.at(-1) ?? 0) + 1]
  const [before, after] = [orders[place - 1], orders[place] as number]
  const order = Math.fround(before === undefined ? after - 1 : (before + after) / 2)
  return orders.includes(order)
    ? withOrderAt(counted(orders), place)
    : orders.toSpliced(place, 0, order)
}

/** Returns the statements that store the numbers for a new type. */
export function storeOrders(type: TableName, orders: readonly number[]): string[] {
  if (orders.every((order, at) => order === at + 1)) return []
  return [commentOn(`TYPE ${qualified(type)}`, `enumsortorder ${orders.join(' ')}`)]
}
