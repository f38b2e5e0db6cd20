/**
 * Names for columns as DuckDB gives them: column0, column1, … where the file has none, and a number
 * after a name that an earlier column has.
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
