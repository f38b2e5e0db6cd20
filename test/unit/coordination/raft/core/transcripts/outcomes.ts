/**
 * Compares the results in a transcript with those of our machines, ignoring the texts of messages.
 */
import { textOf } from '../cluster.ts'
import { Interpreter, type Node } from './interpreter.ts'
import { listOf, readSteps, type Step } from './parse.ts'

/** Parts of a result that can be compared. */
export type Aspect = 'votes' | 'state' | 'leaders' | 'log' | 'match' | 'applied' | 'configuration'

interface AppliedEntry {
  readonly id: string
  readonly index: number
  readonly term: number
  readonly text: string | null
}

/** An intended difference between our voters and those of the transcript. */
export interface Departure {
  readonly reason: string
  readonly ignored?: readonly Aspect[]
  /** Replay only the steps before this command. */
  readonly until?: string
  /** Elections that fail here without a new term, after the first term. */
  readonly savedTerms?: number
  /** The leader, its term, and the voters at the end. */
  readonly end?: readonly [leader: string, term: number, voters: string]
}

/** Runs a transcript and returns a line for each difference. */
export function replay(file: string, departure?: Departure): string[] {
  const { ignored = [], until, savedTerms = 0, end } = departure ?? {}
  const termOf = (term: string | number): number =>
    Number(term) - (Number(term) > 1 ? savedTerms : 0)
  const interpreter = new Interpreter()
  const differences: string[] = []
  const applied: AppliedEntry[] = []
  const configurations = new Map<string, string>()
  for (const step of readSteps('testdata', file)) {
    if (step.command === until) break
    interpreter.run(step)
    const compare = (aspect: Aspect, what: string, expected: unknown, found: unknown): void => {
      if (!ignored.includes(aspect) && String(expected) !== String(found))
        differences.push(`${file}:${step.line} ${what}: ${String(found)}, not ${String(expected)}`)
    }
    compareStep(interpreter, step, termOf, compare)
    applied.push(...appliedIn(step))
    for (const [, id = '', voters, isJoint] of matches(
      step,
      /INFO (\d+) switched to configuration voters=\(([\d ]*)\)(&&)?/,
    ))
      if (isJoint === undefined) configurations.set(id, String(listOf(voters)))
  }
  if (!ignored.includes('applied'))
    for (const { id, index, term, text } of applied) {
      const entry = interpreter.node(id).applied.get(index)
      const found = entry?.kind === 'command' ? textOf(entry.data) : null
      if (entry?.term !== termOf(term) || (text ?? found) !== found)
        differences.push(
          `${file} ${id} applied ${entry?.term}/${index} ${found}, not ${term} ${text}`,
        )
    }
  if (!ignored.includes('configuration'))
    for (const [id, expected] of configurations) {
      const found = String(votersOf(interpreter.node(id)))
      if (found !== expected) differences.push(`${file} ${id} has voters ${found}, not ${expected}`)
    }
  const [leader] = [...interpreter.nodes.values()]
    .filter(({ machine }) => machine.role === 'leader')
    .toSorted((a, b) => b.machine.term - a.machine.term)
  const found = [leader?.id, leader?.machine.term, leader && votersOf(leader).join('')]
  if (end !== undefined && String(end) !== String(found))
    differences.push(`${file} ends with ${String(found)}, not ${String(end)}`)
  return differences
}

const votersOf = ({ machine }: Node): string[] =>
  machine.configuration.voters.map(({ id }) => id).sort()

function* matches({ output }: Step, pattern: RegExp): Generator<RegExpExecArray, void> {
  for (const line of output) {
    const match = pattern.exec(line)
    if (match !== null) yield match
  }
}

function compareStep(
  { nodes, leaders, decisions, isRefused }: Interpreter,
  step: Step,
  termOf: (term: string | number) => number,
  compare: (aspect: Aspect, what: string, expected: unknown, found: unknown) => void,
): void {
  const votes = /(\d+) \[.*?\] (cast|rejected|ignored) Msg(?:Pre)?Vote (?:for|from) (\d+)/
  for (const [, voter, decision, candidate] of matches(step, votes)) {
    const found = decisions.findLast((one) => one.voter === voter && one.candidate === candidate)
    const isGranted = decision === 'cast'
    compare('votes', `${voter} votes for ${candidate}`, isGranted, found?.isGranted)
  }
  for (const [, id, term = 0] of matches(step, /INFO (\d+) became leader at term (\d+)/))
    compare('leaders', `leader of term ${term}`, id, leaders.get(termOf(term)))
  for (const [, id = '', role, kind, term, lead] of matches(
    step,
    /^(\d+): State(\w+) \((Non-)?Voter\) Term:(\d+) Lead:(\d+)/,
  )) {
    const { machine } = nodes.get(id) as Node
    const isVoter = votersOf(nodes.get(id) as Node).includes(id)
    const expected = [role === 'Leader', kind === undefined, term, lead === '0' ? null : lead]
    const found = [machine.role === 'leader', isVoter, machine.term, machine.leader]
    compare('state', `${id} leads, votes, term, leader`, expected, found)
  }
  if (step.command === 'status')
    for (const [, id = '', match] of matches(step, /^(\d+): State\w+ match=(\d+)/)) {
      const { machine, disk } = nodes.get(step.words[0] as string) as Node
      const found = machine.followers.get(id)?.match ?? (disk.entries.at(-1) ?? disk.snapshot).index
      compare('match', `${id} has`, match, found)
    }
  if (step.command === 'raft-log') {
    const { disk } = nodes.get(step.words[0] as string) as Node
    const expected = [...matches(step, /^(\d+)\/(\d+) \w+ (.*)/)]
    const found = disk.entries.map((entry) => `${entry.term}/${entry.index}`)
    compare(
      'log',
      'log',
      expected.map(([, term, index]) => `${term}/${index}`),
      found,
    )
  }
  if (step.command === 'propose')
    compare('state', 'proposal', step.output.includes('raft proposal dropped'), isRefused)
}

/** Reads lines such as `1/12 EntryNormal "data"` below `CommittedEntries:`. */
function appliedIn({ command, words, output }: Step): AppliedEntry[] {
  const applied: AppliedEntry[] = []
  let id = command === 'process-ready' ? (words[0] ?? '') : ''
  let isList = false
  for (const line of output) {
    id = /> (\d+) handling Ready/.exec(line)?.[1] ?? id
    const entry = /(\d+)\/(\d+) (Entry\w+) ?(.*)/.exec(line)
    if (line.includes('CommittedEntries:')) isList = true
    else if (entry === null) isList = false
    else if (isList) {
      const [, term, index, kind, text = ''] = entry
      const data = kind === 'EntryNormal' && text !== '""' ? text.slice(1, -1) : null
      applied.push({ id, index: Number(index), term: Number(term), text: data })
    }
  }
  return applied
}
