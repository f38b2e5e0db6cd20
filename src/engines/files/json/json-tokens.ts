import { losesDigits } from './json-scan.ts'

/** A string, a punctuation mark, a line end, or anything else up to the next of them. */
const TOKEN = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|[{}[\],:\n]|[^\s"{}[\],:]+|"/g

/**
 * Splits JSON into tokens, and yields them chunk by chunk. Leaves out white space except line ends.
 * A quote that is not closed on its line is a token of its own.
 */
export async function* jsonTokens(chunks: AsyncIterable<Buffer>): AsyncGenerator<string[]> {
  const decoder = new TextDecoder()
  let text = ''
  for await (const chunk of chunks) {
    text += decoder.decode(chunk, { stream: true })
    const { tokens, end } = split(text)
    yield tokens
    text = text.slice(end)
  }
  yield split(`${text}${decoder.decode()}\n`).tokens.slice(0, -1)
}

/** Stops before a token that may continue in the next chunk. */
function split(text: string): { readonly tokens: string[]; readonly end: number } {
  const tokens: string[] = []
  const lastLine = text.lastIndexOf('\n')
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    const isOpen = token === '"' || index + token.length === text.length
    if (isOpen && index > lastLine) return { tokens, end: index }
    tokens.push(token)
  }
  return { tokens, end: text.length }
}

/** Puts long numbers in quotes, so that DuckDB's reader keeps all their digits. */
export async function* quoteNumbers(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  for await (const tokens of jsonTokens(chunks))
    yield tokens.map((token) => (losesDigits(token) ? `"${token}"` : token)).join('')
}

/** Replaces the token of each key of the records, but not of the objects inside them. */
export async function* renameKeys(
  chunks: AsyncIterable<Buffer>,
  rename: (token: string) => string,
): AsyncGenerator<string> {
  const open: string[] = []
  let isKey = false
  for await (const tokens of jsonTokens(chunks))
    yield tokens
      .map((token) => {
        if (token === '\n') return token
        const named = isKey && token.startsWith('"') ? rename(token) : token
        if (token === '{' || token === '[') open.push(token)
        else if (token === '}' || token === ']') open.pop()
        isKey = (token === '{' || token === ',') && open.length < 3 && /^\[?\{$/.test(open.join(''))
        return named
      })
      .join('')
}
