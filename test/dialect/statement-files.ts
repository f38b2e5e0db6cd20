/** Splits files into statements. */
const TOKEN =
  /--.*|^\\.*|\/\*[^]*?\*\/|\b[eE]'(?:[^'\\]|\\[^]|'')*'|'[^']*'|"[^"]*"|(\$\w*\$)[^]*?\1|[^]/gm
const COPY_DATA = /^copy\b.*\bfrom stdin\b[^]*?^\\\.$/gim
/** Statements that reach beyond the database, or whose answer is a plan. */
const SKIPPED =
  /^(?:copy|explain|(?:create|alter|drop) (?:database|role|user|system|tablespace))\b/i

export function statementsOfLines(text: string): string[] {
  return text.split('\n').filter((line) => !/^\s*(?:--|$)/.test(line))
}

/** Leaves out comments and the commands of psql. */
export function statementsOfScript(text: string): string[] {
  const statements = ['']
  for (const [token] of text.replaceAll(COPY_DATA, '').matchAll(TOKEN))
    if (token === ';') statements.push('')
    else if (!/^(?:--|\\.|\/\*)/.test(token)) statements.push(`${statements.pop()}${token}`)
  return statements.map((sql) => sql.trim()).filter((sql) => sql !== '' && !SKIPPED.test(sql))
}
