/** Generates, prints and simplifies programs: steps of several clients in one fixed order. */
import { Chance } from '../chance.ts'
import type { Entry, Side } from '../cluster.ts'
import { describeRequest, type Request, type Statement, withComment } from '../requests.ts'
import { asSimple, without, withSimpler } from '../shrink.ts'
import { type AnswerFeature, MANNERS, plainScenes, type SceneFeature, SCENES } from './features.ts'

export type Step =
  /** Several requests are a pipeline: all are sent before the first answer is read. */
  | { readonly kind: 'send'; readonly client: number; readonly requests: readonly Request[] }
  | {
      readonly kind: 'cancel'
      readonly client: number
      /** The statement to cancel; null cancels an idle session. */
      readonly sql: string | null
      readonly atOtherNode: boolean
    }
  | { readonly kind: 'reconnect'; readonly client: number; readonly isAbrupt: boolean }
  /** New clients use every free connection of the pool at once, and look for leftover state. */
  | { readonly kind: 'crowd' }
  | { readonly kind: 'replay'; readonly isRunning: boolean }
  | { readonly kind: 'load'; readonly isOverloaded: boolean }

export interface Program {
  /** With `both`, even clients enter at the replica's node and ask for strong consistency. */
  readonly entry: Entry | 'both'
  readonly features: readonly AnswerFeature[]
  readonly steps: readonly Step[]
}

export function sideOf(entry: Program['entry'], client: number): Entry {
  if (entry !== 'both') return entry
  return client % 2 === 0 ? 'replica' : 'primary'
}

const isSceneFeature = (name: string): name is SceneFeature => name in SCENES

/** Each program has only a few features, so that their statements meet often. */
export function generateProgram(seed: number, leftOut: ReadonlySet<string>): Program {
  const chance = new Chance(seed)
  const manners = MANNERS.filter(
    (name) => chance.oneIn(name === 'session-pool' ? 8 : 2) && !leftOut.has(name),
  )
  const has = (name: (typeof MANNERS)[number]): boolean => manners.includes(name)
  const topics = chance
    .some(Object.keys(SCENES).filter(isSceneFeature), chance.between(2, 4))
    // On a shared connection, currval() fails once another client has had it.
    .filter((name) => !leftOut.has(name) && (name !== 'currval' || has('session-pool')))
  const side = chance.pick<Side>(['primary', 'replica'])
  const sides = chance.oneIn(2) && has('both-nodes') ? 'both' : side
  const entry = seed % 4 === 0 ? 'application' : sides
  let n = 10

  const statementsOf = (me: number): Statement[] => {
    const own = topics.filter(
      (name) => name !== 'server-questions' || sideOf(entry, me) === 'primary',
    )
    const scenesOf = own.length === 0 || chance.oneIn(3) ? plainScenes : SCENES[chance.pick(own)]
    const scene = [...chance.pick(scenesOf({ chance, me, n: n++ }))]
    if (has('blocks') && chance.oneIn(3)) {
      scene.splice(chance.between(1, scene.length), 0, chance.pick(['COMMIT', 'END', 'ROLLBACK']))
      scene.unshift(chance.pick(['BEGIN', 'START TRANSACTION']))
    }
    return scene
      .map((statement) => (typeof statement === 'string' ? { text: statement } : statement))
      .map((statement) => (has('comments') ? withComment(chance, statement) : statement))
  }

  const stepsOf = (client: number): Step[] => {
    const statements = Array.from({ length: chance.between(3, 5) }, () =>
      statementsOf(client),
    ).flat()
    const requests: Request[] = []
    while (statements.length > 0) {
      const count = has('multi-statement') && chance.oneIn(3) ? chance.between(2, 4) : 1
      const taken = statements.splice(0, count)
      const isExtended =
        taken.some(({ messages }) => messages !== undefined) || (has('extended') && chance.oneIn(2))
      const flushes = isExtended && has('flushes') && chance.oneIn(2)
      requests.push({ protocol: isExtended ? 'extended' : 'simple', statements: taken, flushes })
    }
    const steps: Step[] = []
    while (requests.length > 0) {
      const count = has('pipelines') && chance.oneIn(3) ? chance.between(2, 3) : 1
      steps.push({ kind: 'send', client, requests: requests.splice(0, count) })
      if (has('cancels') && chance.oneIn(12)) {
        const sql = chance.pick(['SELECT nap()', 'SELECT pg_sleep(60)', null])
        const atOtherNode = has('cancels-at-other-node') && chance.oneIn(2)
        steps.push({ kind: 'cancel', client, sql, atOtherNode })
      }
      if (has('reconnects') && chance.oneIn(12))
        steps.push({ kind: 'reconnect', client, isAbrupt: chance.oneIn(2) })
    }
    return steps
  }

  const queues = Array.from({ length: chance.between(2, 4) }, (_, index) => stepsOf(index + 1))
  const steps: Step[] = []
  let isRunning = true
  let isOverloaded = true
  while (queues.some((queue) => queue.length > 0)) {
    steps.push(...chance.pick(queues).splice(0, 1))
    if (has('crowds') && chance.oneIn(12)) steps.push({ kind: 'crowd' })
    // Pauses are short, because each read may wait for the replica before it gives up.
    if (has('paused-replay') && chance.oneIn(isRunning ? 20 : 4))
      steps.push({ kind: 'replay', isRunning: (isRunning = !isRunning) })
    if (has('changing-load') && chance.oneIn(12))
      steps.push({ kind: 'load', isOverloaded: (isOverloaded = !isOverloaded) })
  }
  return { entry, features: [...topics, ...manners], steps }
}

export function describeStep(step: Step): string {
  switch (step.kind) {
    case 'send':
      return `client ${step.client}: ${step.requests.map(describeRequest).join('\n    pipelined: ')}`
    case 'cancel':
      return `client ${step.client} cancels ${step.sql ?? 'while idle'}${step.atOtherNode ? ' at the other node' : ''}`
    case 'reconnect':
      return `client ${step.client} ${step.isAbrupt ? 'drops its socket' : 'says Terminate'} and connects again`
    case 'crowd':
      return 'a crowd of new clients uses the pool and looks for leftover state'
    case 'replay':
      return `the replica ${step.isRunning ? 'resumes' : 'pauses'} its replay`
    case 'load':
      return `the primary's node becomes ${step.isOverloaded ? 'overloaded' : 'calm'}`
  }
}

export function describeProgram({ entry, features, steps }: Program): string[] {
  return [
    `features: ${features.join(', ')}`,
    entry === 'both'
      ? "odd clients enter at the primary's node, even ones at the replica's with consistency=strong"
      : `clients enter at the ${entry}'s node`,
    ...steps.map(describeStep),
  ]
}

/** Large cuts come first. */
export function smallerPrograms(program: Program): Program[] {
  const { steps } = program
  const clients = new Set(steps.flatMap((step) => ('client' in step ? [step.client] : [])))
  return [
    ...[...clients].map((client) =>
      steps.filter((step) => !('client' in step) || step.client !== client),
    ),
    ...without(steps, 4),
    ...without(steps),
    ...withSimpler(steps, simplerSteps),
  ].map((smaller) => ({ ...program, steps: smaller }))
}

function simplerSteps(step: Step): Step[] {
  if (step.kind !== 'send') return []
  const simplerRequests = (request: Request): Request[] => [
    ...without(request.statements).map((statements) => ({ ...request, statements })),
    ...asSimple(request),
  ]
  return [...without(step.requests), ...withSimpler(step.requests, simplerRequests)].map(
    (requests) => ({ ...step, requests }),
  )
}
