/** Splits files into statements. */
const TOKEN =
  /--.*|^\\.*|\/\*[^]*?\*\/|\b[eE]'(?:[^'\\]|\\[^]|'')*'|'[^']*'|"[^"]*"|(\$\w*\$)[^]*?\1|[^]/gm
const COPY_DATA = /^copy\b.*\bfrom stdin\b[^]*?^\\\.$/gim
/** Statements that reach beyond the database, end the session, or answer with a plan. */
const SKIPPED =
  /^(?:copy|explain|rollback to|(?:create|alter|drop) (?:database|role|user|system|tablespace))\b/i

export function statementsOfLines(text: string): string[] {
  return text.split('\n').filter((line) => !/^\s*(?:--|$)/.test(line))
}

/** Leaves out comments and the commands of psql, and makes temporary tables lasting ones. */
export function statementsOfScript(text: string): string[] {
  const statements = ['']
  for (const [token] of text.replaceAll(COPY_DATA, '').matchAll(TOKEN))
    if (token === ';') statements.push('')
    else if (!/^(?:--|\\.|\/\*)/.test(token)) statements.push(`${statements.pop()}${token}`)
  return statements
    .map((sql) => sql.trim().replace(/^(create) temp\w*/i, '$1'))
    .filter((sql) => sql !== '' && !SKIPPED.test(sql))
}
