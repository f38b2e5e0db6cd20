/**
 * Refuses a read that would reach `checkpoint()` through a view. Nothing announces such a
 * checkpoint, so the primary would take it for another program's change of its file.
 */
import { MeshError } from '../../../base/errors.ts'
import { calledNames, outlineSql } from '../../../sql/outline.ts'
import type { Query, SchemaVersion } from '../schema-version.ts'
import { fold } from '../../../sql/names.ts'
import type { OutlinedInspection } from './classifier.ts'

export class HiddenCheckpoints {
  /** Null until a read finds views. It outlives a schema, because listing the macros is slow. */
  #mayExist: boolean | null = null

  handleDefinition(sql: string): void {
    if (/checkpoint\b/i.test(sql) && /\b(?:macro|function)\b/i.test(sql)) this.#mayExist = true
  }

  /** @throws MeshError ERR_SQL; the engine's own error */
  async check(read: OutlinedInspection, schema: SchemaVersion, query: Query): Promise<void> {
    const { access, references, callsMacro } = read
    if (this.#mayExist === false || access !== 'read' || references === null) return
    const isDirect = callsMacro !== true && !references.computesName
    if (isDirect && references.read.length === 0) return
    const views = await schema.list('views', query)
    if (views.size === 0 || (isDirect && !references.read.some((name) => views.has(name)))) return
    const callers = callersOfCheckpoint([...views, ...(await schema.list('macros', query))])
    this.#mayExist ||= callers.size > 0
    if (![...views.keys()].some((view) => callers.has(view))) return
    // A macro or a computed name may lead to any view.
    const used = isDirect ? references.read : views.keys()
    const name = [...used].find((each) => callers.has(each))
    if (name !== undefined)
      throw new MeshError(
        'ERR_SQL',
        `checkpoint() is not allowed in a view, and ${name} calls it`,
        {
          nextStep: `Drop ${name}, and send CHECKPOINT itself.`,
          details: { kind: 'Permission' },
        },
      )
  }
}

/** @param objects the views and macros by name, with their text in the last column */
function callersOfCheckpoint(objects: ReadonlyArray<[string, readonly string[][]]>): Set<string> {
  const texts = objects.flatMap(([name, rows]) =>
    rows.map((row) => ({ name, sql: fold(row.at(-1) ?? '') })),
  )
  const callers = new Set<string>()
  for (const { name, sql } of texts.filter((each) => each.sql.includes('checkpoint'))) {
    const called = calledNames(outlineSql(sql).tokens)
    if (called.has('checkpoint') || called.has('force_checkpoint')) callers.add(name)
  }
  // The loop also visits the names that it adds.
  for (const caller of callers)
    for (const { name, sql } of texts)
      if (outlineSql(sql).tokens.some(({ text }) => fold(text) === caller)) callers.add(name)
  return callers
}
