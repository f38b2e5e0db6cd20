/** Groups the records of the query log by the shape of their statements. */
import { type Shape, shapeOf } from '../../sql/shape.ts'
import type { QueryRecord, StatementGroupView } from './views.ts'

/** Takes records with the oldest first. Returns the group with the most time first. */
export function statementGroups(records: readonly QueryRecord[]): StatementGroupView[] {
  const shapes = new Map<string, Shape>()
  const groups = new Map<string, StatementGroupView>()
  for (const { sql, durationMs, decision, outcome, sentBy, isDeclined, isInternal } of records) {
    if (isInternal === true) continue
    const shape = shapes.get(sql) ?? shapeOf(sql)
    shapes.set(sql, shape)
    const group = groups.get(shape.key)
    groups.set(shape.key, {
      shape: group?.shape ?? shape.text,
      lastSql: sql,
      count: (group?.count ?? 0) + 1,
      fromPeers: (group?.fromPeers ?? 0) + Number(sentBy !== null),
      forwarded: (group?.forwarded ?? 0) + Number(sentBy === null && decision === 'forward'),
      failed: (group?.failed ?? 0) + Number(outcome === 'error' && !isDeclined),
      totalMs: (group?.totalMs ?? 0) + durationMs,
      longestMs: Math.max(group?.longestMs ?? 0, durationMs),
    })
  }
  return [...groups.values()].sort((one, other) => other.totalMs - one.totalMs)
}
