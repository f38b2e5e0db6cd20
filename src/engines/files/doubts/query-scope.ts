/** The columns that are in reach at one place of a query, and where their text comes from. */
import type { TextEdit } from './text-edits.ts'

/** A column of a table, and the fields that the query takes from it. Or a value of the query. */
export interface Origin {
  readonly table: string
  readonly column: string
  readonly fields: readonly string[]
  readonly literal?: string
  /** The name or number of a parameter. */
  readonly parameter?: string
  /** A function has taken the start of the text or a part of it, or has changed it otherwise. */
  readonly change?: 'start' | 'part' | 'other'
  /** The functions that have changed the text, in their order; absent unless all are known. */
  readonly edits?: readonly TextEdit[] | undefined
}

export interface Column {
  /** Null stands for any number of columns with unknown names. */
  readonly name: string | null
  readonly origins: readonly Origin[]
  readonly relation?: string
  /** USING has merged the column into another, so that `*` leaves it out. */
  readonly isMerged?: boolean
}

export interface Scope {
  /** The columns in reach, the nearest first. */
  readonly levels: ReadonlyArray<readonly Column[]>
  readonly ctes: ReadonlyMap<string, readonly Column[]>
}

export const originsOf = (columns: readonly Column[]): Origin[] => [
  ...new Set(columns.flatMap(({ origins }) => origins)),
]
const isExact = (columns: readonly Column[]): boolean => columns.every(({ name }) => name !== null)
export const blurred = (columns: readonly Column[]): Column[] => [
  { name: null, origins: originsOf(columns) },
]
export const within = (scope: Scope, ...levels: Scope['levels']): Scope => ({
  ...scope,
  levels: [...levels, ...scope.levels],
})

export function inside(origins: readonly Origin[], fields: readonly string[]): readonly Origin[] {
  return fields.length === 0
    ? origins
    : origins.map((origin) => ({ ...origin, fields: [...origin.fields, ...fields] }))
}

/** Resolves a name such as `v`, `main.t.v`, `v.field`, or `t` for a whole row. */
export function resolve(path: readonly string[], { levels }: Scope): readonly Origin[] {
  const candidates: Origin[] = []
  for (const level of levels) {
    const at =
      1 + path.slice(0, -1).findIndex((part) => level.some(({ relation }) => relation === part))
    const columns = at === 0 ? level : level.filter(({ relation }) => relation === path[at - 1])
    const named = columns.filter(({ name }) => name === path[at])
    if (named.length > 0) return [...candidates, ...inside(originsOf(named), path.slice(at + 1))]
    candidates.push(
      ...inside(originsOf(columns.filter(({ name }) => name === null)), path.slice(-1)),
    )
  }
  const all = levels.flat()
  const last = path.at(-1) ?? ''
  // DuckDB names an expression by its text, and the second `v` of a subquery `v_1`.
  const former = /\W/.test(last) ? '' : last.replace(/_\d+$/, '')
  const others = all.filter(
    ({ name, relation }) => relation === last || (former !== last && name === former),
  )
  return [...candidates, ...originsOf(others)]
}

export function originsAt(columns: readonly Column[], at: number): readonly Origin[] {
  return isExact(columns.slice(0, at + 1)) ? (columns[at]?.origins ?? []) : originsOf(columns)
}

export function renamed(columns: readonly Column[], aliases: readonly string[]): readonly Column[] {
  const named = aliases.map((name, at) => ({
    name,
    origins: originsAt(columns, at),
  }))
  return [...named, ...(isExact(columns) ? columns.slice(named.length) : columns)]
}

export function united(branches: ReadonlyArray<readonly Column[]>, isByName: boolean): Column[] {
  const [first = []] = branches
  const all = branches.flat()
  if (!isExact(isByName ? all : first)) return blurred(all)
  if (isByName)
    return Array.from(
      Map.groupBy(all, ({ name }) => name),
      ([name, same]) => ({ name, origins: originsOf(same) }),
    )
  return first.map(({ name }, at) => ({
    name,
    origins: [...new Set(branches.flatMap((branch) => originsAt(branch, at)))],
  }))
}
