/** Users' text as parts of SQL. */

export function sqlString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

export function sqlIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
