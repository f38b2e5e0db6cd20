/** Parses a configuration file, and names the characters that pasting from a page leaves in it. */
import type { Document, LineCounter } from 'yaml'
import { MeshError } from '../../base/errors.ts'
import { yaml } from '../../base/files/yaml.ts'

interface Problem {
  readonly offset: number
  readonly message: string
  readonly nextStep?: string
}

/** Characters that look like a space or like nothing, but are letters to YAML. */
const SPACE = '[\\u00a0\\u2000-\\u200b\\u2028\\u2029\\u202f\\u205f\\u2060\\u3000\\ufeff]'
/** Between the words of a value, such as a path, these characters may be meant. */
const MISPLACED = new RegExp(`(?<=^|^-|[\\s:])${SPACE}|${SPACE}(?=$|[\\s#])|^[‘“„](?=.*[’”“]$)`)

/**
 * @param shown the path for messages
 * @throws MeshError ERR_CONFIG_FILE
 */
export function parseConfig(
  text: string,
  path: string,
  shown: string,
): { readonly document: Document; readonly lines: LineCounter } {
  const { LineCounter, parseDocument } = yaml()
  const lines = new LineCounter()
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false })
  const problem = findCharacterProblem(document, text) ?? findSyntaxProblem(document, text)
  if (problem === null) return { document, lines }
  const { offset, message, ...advice } = problem
  const { line, col } = lines.linePos(offset)
  throw new MeshError('ERR_CONFIG_FILE', `${shown}:${line}:${col}: ${message}`, {
    ...advice,
    details: { path, line, column: col },
  })
}

function findCharacterProblem(document: Document, text: string): Problem | null {
  let problem: Problem | null = null
  yaml().visit(document, {
    Scalar: (_key, { range, type }) => {
      const [start = 0, end = 0] = range ?? []
      const source = text.slice(start, end)
      const found = /\ufffd/.exec(source) ?? (type === 'PLAIN' ? MISPLACED.exec(source) : null)
      if (found !== null) problem ??= describeCharacter(text, start + found.index)
    },
  })
  return problem
}

function findSyntaxProblem({ errors, warnings }: Document, text: string): Problem | null {
  const error = errors[0] ?? warnings[0]
  if (error === undefined) return null
  const [offset] = error.pos
  return new RegExp(SPACE).test(text.charAt(offset))
    ? describeCharacter(text, offset)
    : { offset, message: error.message }
}

function describeCharacter(text: string, offset: number): Problem {
  const character = text.charAt(offset)
  if (character === '\ufffd')
    return { offset, message: 'the line is not valid UTF-8', nextStep: 'Save the file as UTF-8.' }
  if ('‘“„'.includes(character))
    return {
      offset,
      message: `the line has the typographic quote ${character}, which YAML reads as a letter`,
      nextStep: 'Put straight quotes around the value.',
    }
  const name = /[\u00a0\u2007\u202f]/.test(character)
    ? 'a no-break space'
    : 'an invisible character'
  const code = character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
  return {
    offset,
    message: `the line has ${name} (U+${code}), which YAML reads as a letter`,
    nextStep:
      'Delete each one or type an ordinary space. If it belongs to a value, quote the value.',
  }
}
