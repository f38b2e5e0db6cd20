/** Reads transcripts: commands with their input, `----`, and the results of a correct Raft. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Step {
  readonly line: number
  readonly command: string
  /** Words without `=`. */
  readonly words: readonly string[]
  /** Words like `voters=(1,2)`, without the parentheses. */
  readonly options: ReadonlyMap<string, string>
  readonly input: readonly string[]
  readonly output: readonly string[]
}

/** Folder of the reference data, next to the repository or next to a clone of it. */
export const TRANSCRIPTS = join(import.meta.dirname, '../../../../../../../shared/consensus/raft')

export function filesOf(folder: string): string[] {
  return readdirSync(join(TRANSCRIPTS, folder)).sort()
}

export function readSteps(folder: string, file: string): Step[] {
  const lines = readFileSync(join(TRANSCRIPTS, folder, file), 'utf8').split('\n')
  const steps: Step[] = []
  let start = 0
  for (let at = 0; at < lines.length; at++) {
    if (lines[at] !== '----') continue
    const end = lines.indexOf('', at)
    const [first = '', ...input] = lines
      .slice(start, at)
      .filter((line) => line !== '' && !line.startsWith('#'))
    const output = lines.slice(at + 1, end === -1 ? undefined : end)
    steps.push({ line: at, ...parseCommand(first), input, output })
    start = end === -1 ? lines.length : end
  }
  return steps
}

function parseCommand(line: string): Pick<Step, 'command' | 'words' | 'options'> {
  const [command = '', ...rest] = line.match(/\S+=\([^)]*\)|\S+/g) ?? []
  const options = rest.filter((word) => word.includes('=')).map((word) => word.split('='))
  return {
    command,
    words: rest.filter((word) => !word.includes('=')),
    options: new Map(options.map(([key = '', value = '']) => [key, value.replace(/[()]/g, '')])),
  }
}

export const listOf = (text: string | undefined): string[] => text?.match(/\w+/g) ?? []
