/**
 * Names columns as DuckDB does: column0, column1, … where the file has no name, and a numeric
 * suffix for a duplicate name.
 */
export function columnNames(header: readonly string[] | null, width: number): string[] {
  const digits = String(width - 1).length
  const uses = new Map<string, number>()
  return Array.from({ length: width }, (_, index) => {
    const written = header?.[index]?.trim() ?? ''
    let name = written === '' ? `column${String(index).padStart(digits, '0')}` : written
    for (;;) {
      const key = name.toLowerCase()
      const used = uses.get(key) ?? 0
      uses.set(key, used + 1)
      if (used === 0) return name
      name = `${name}_${used}`
    }
  })
}
