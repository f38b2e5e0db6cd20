/**
 * Makes a program from a seed. Each program draws on a few of the choices only, so that it repeats
 * them often enough to meet the state that they leave behind.
 */
import { createRandom, randomInteger } from '../../../../src/base/core/random.ts'
import { LAYOUTS, SPELLINGS } from './programs.ts'
import type { Batch, Login, Program, Settings, Statement, Step } from './programs.ts'

const ROUNDS = 4
const SETTINGS: ReadonlyArray<readonly [keyof Settings, string]> = [
  ['consistency', 'strong'],
  ['consistency', 'node'],
  ['consistency', 'eventual'],
  ['max_staleness', '1s'],
  ['max_staleness', '5s'],
]
const LOGIN_SETTINGS: readonly Settings[] = [
  {},
  {},
  { consistency: 'strong' },
  { consistency: 'strong' },
  { max_staleness: '1s' },
  { max_staleness: '1s' },
  { max_staleness: '1s', route: 'local-only' },
  ...SETTINGS.map(([name, value]) => ({ [name]: value })),
]

export function generate(seed: number): Program {
  const random = createRandom(seed)
  const one = <T>(all: readonly T[]) => all[randomInteger(random, all.length)] as T
  const few = <T>(all: readonly T[], most: number) => {
    const chosen = Array.from({ length: 1 + randomInteger(random, most) }, () => one(all))
    return () => one(chosen)
  }
  const sometimes = <T>(ratio: number, make: () => T[]) => (random() < ratio ? make() : [])

  const layout = one([
    ...LAYOUTS,
    ...LAYOUTS.filter((name) => name !== 'at the primary'),
    'at the replica',
    'at the replica',
  ] as const)
  const login = (isReadOnly: boolean): Login => {
    const { route, ...settings } = one(LOGIN_SETTINGS)
    const isLocal = route !== undefined && layout === 'at the replica'
    return { isReadOnly, settings: isLocal ? { ...settings, route } : settings }
  }
  const logins = [login(random() < 0.25), login(false)]
  const spelling = few(SPELLINGS, 2)
  const protocol = few(['simple', 'simple', 'unnamed', 'prepared'] as const, 2)
  const what = few(
    ['table', 'table', 'stable', 'volatile', 'volatile', 'immutable', 'locking'] as const,
    3,
  )
  const read = (): Statement => ({ kind: 'read', what: what() })
  const set = (): Statement => {
    const [name, value] = one(SETTINGS)
    return { kind: 'set', name, value, spelling: spelling() }
  }
  const after = (): Statement => ({ kind: 'after', spelling: one([spelling(), 'set_config']) })
  const position = (): Statement => ({ kind: 'position', spelling: spelling() })
  const write = (): Statement => ({ kind: 'write' })
  const other = (): Statement => ({ kind: 'other', what: one(['constant', 'show', 'lock']) })
  const statement = few([read, set, after, after, write, other], 3)
  const opening = few<Statement[]>(
    [false, true, true].flatMap((isReadOnly) => {
      const begin = { kind: 'begin', isReadOnly, isRepeatable: false } as const
      return [
        [begin],
        [begin],
        [{ ...begin, isRepeatable: true }],
        [{ ...begin, isRepeatable: true }],
        [begin, { kind: 'other', what: 'repeatable' }],
        [begin, { kind: 'other', what: 'show' }],
      ]
    }),
    2,
  )

  const batch = (session: number, ...statements: Statement[]): Batch => {
    return { kind: 'batch', session, protocol: protocol(), statements }
  }
  const wait = (...choices: number[]): Step => ({ kind: 'wait', forMs: one(choices) })
  const commit = (): Step[] =>
    random() < 0.5
      ? [{ kind: 'commit elsewhere' }]
      : [batch(1, write()), ...sometimes(0.4, () => [batch(1, position())])]
  const lagMs = few([30, 400, 3_000, Infinity, Infinity, Infinity], 2)
  const outageKind = one(['crash', 'failover', 'failover', 'silence'] as const)
  const outage = (): Step[] => [
    { kind: outageKind, forMs: one([500, 4_000, 12_000]), loses: random() < 0.6 },
  ]
  const outageRatio = one([0, 0, 0.2, 0.6])
  const trouble = (): Step[] => [
    { kind: 'lag', lagMs: lagMs() },
    ...commit(),
    ...sometimes(outageRatio, outage),
    ...sometimes(0.6, () => [wait(50, 1_200, 1_200, 6_000)]),
  ]
  const calm = (): Step[] => [{ kind: 'lag', lagMs: 0 }, wait(50, 3_500, 3_500)]

  const [blockRatio, statementRatio] = [one([0, 0.5, 1, 1]), one([0, 0.3, 0.7])]
  /** Returns the batches of a block, or else of a read and maybe a statement before it. */
  const transaction = (session: number): Step[] => {
    const work = () => [
      ...sometimes(statementRatio, () => [batch(session, statement()())]),
      batch(session, read()),
    ]
    const reconnect = sometimes<Step>(0.08, () => [{ kind: 'reconnect', session }])
    if (random() >= blockRatio) return [...reconnect, ...work()]
    return [
      ...reconnect,
      batch(session, ...opening(), ...sometimes(0.15, () => [read()])),
      ...work(),
      ...sometimes(0.3, work),
      batch(session, { kind: 'commit' }),
    ]
  }
  /** A session settles at a replica that is level, which then falls behind at some point. */
  const round = (): Step[] => {
    const session = Number(random() < 0.15)
    const troubled = transaction(session)
    const at = random() < 0.6 ? 0 : randomInteger(random, troubled.length)
    return [
      ...sometimes(0.9, calm),
      ...transaction(session),
      ...troubled.toSpliced(at, 0, ...trouble()),
      ...sometimes(0.3, () => transaction(randomInteger(random, 2))),
    ]
  }
  const steps = Array.from({ length: ROUNDS }, round).flat()
  const isPrimaryFar = layout !== 'at the primary' && random() < 0.25
  return { seed, layout, isPrimaryFar, logins, steps }
}

/** Returns the program of a seed, in which a server also falls sick now and then. */
export function generateSick(seed: number): Program {
  const [program, random] = [generate(seed), createRandom(-1 - seed)]
  const one = <T>(...all: T[]) => all[randomInteger(random, all.length)] as T
  const sickness = (): Step => ({
    kind: one('damage', 'lock', 'lock'),
    at: one('replica', 'replica', 'primary'),
    forMs: one(300, 650, 4_000, 12_000),
    outrunsCancel: random() < 0.3,
  })
  const steps = program.steps.flatMap((step) =>
    step.kind === 'batch' && random() < 0.2 ? [sickness(), step] : [step],
  )
  return { ...program, steps }
}
