/** The scenario `sick`: nodes that run on with a faulty file, disk or engine, one at a time. */
import { rmSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { errorMessage } from '../../../src/base/errors.ts'
import { eventually } from '../copies/site.ts'
import { median, worst } from '../figures.ts'
import { LabError } from '../lab-error.ts'
import { type Call, type Habit, isWrite } from './clients.ts'
import { findDefect } from './copy-check.ts'
import { unorderedRegisters } from './judge.ts'
import type { Run, Scenario } from './run.ts'
import { MIXED, READER } from './scenarios.ts'
import { SICK_FAULTS, type SickFault, type SickFaultName } from './sick-faults.ts'
import type { Site } from './site.ts'
import { HOSTS, type Parts } from './voting-hosts.ts'

const FAULT_MS = 2_500
/** A fault is healed after this time, even if the other hosts do not write. That is a violation. */
const FAULT_MS_MAX = 10_000
const RECOVERY_TIMEOUT_MS = 45_000
const REPAIR_TIMEOUT_MS = 20_000
const START_TIMEOUT_MS = 90_000
const LAG_MS_MAX = 1_500
/** Shows whether writes go on while the other clients wait, by design, for their own DDL. */
const STEADY: Habit = { weights: { insert: 1 }, pauseMs: 500 }

interface Step {
  readonly name: SickFaultName
  readonly at: keyof Parts
  readonly offsetRatio: number
}

interface Times {
  /** The longest time without an acknowledged write at a healthy host. */
  readonly pauseMs: number
  /** From the end of the fault until both other copies follow, and one is synchronous. */
  readonly followMs: number
}

export const SICK: Scenario = {
  // Most changed bytes should meet a block that is in use.
  plan: () => ({ hasOwnDisks: true, hasShim: true, megabytesMin: 4 }),
  play,
}

async function play(run: Run): Promise<void> {
  const { site, clients, settings } = run
  const steps = chooseSteps(run)
  const times = new Map<string, Times[]>()
  await untilFollowed(site)
  clients.start([MIXED, MIXED, READER, STEADY])
  await clients.untilWritten(HOSTS, 0)
  try {
    // All engines start now, which takes long on a busy machine.
    let copied = await untilCopiesAreGood(run, START_TIMEOUT_MS)
    for (const [index, step] of [...steps.entries()].slice(settings.from - 1)) {
      const kind = `${step.name} at the ${step.at}`
      const label = `fault ${index + 1}, ${kind}`
      try {
        times.set(kind, [...(times.get(kind) ?? []), await disturb(run, step, label, copied)])
        copied = await untilCopiesAreGood(run)
        removeUnmerged(run)
      } catch (error) {
        // A node that refuses a request of the lab must not end a long run.
        if (index + 1 < steps.length) run.resumeFrom = index + 2
        throw new LabError(`${label}: ${errorMessage(error)}`, { cause: error })
      }
    }
    await run.finishLossless()
  } finally {
    run.report(unorderedRegisters(clients.calls))
    run.note('faults that were healed', [...times.values()].flat().length)
    for (const [kind, own] of [...times].sort(([a], [b]) => a.localeCompare(b))) {
      const summary = (key: keyof Times): string =>
        [median, worst].map((of) => Math.round(of(own.map((one) => one[key])))).join('/')
      run.figures[`${kind}, median/worst of ${own.length} in ms`] =
        `writes pause ${summary('pauseMs')}, all follow after ${summary('followMs')}`
    }
  }
}

/** Every fault meets the primary and a follower, before any is repeated. */
function chooseSteps(run: Run): Step[] {
  const { site, settings, random } = run
  const wanted = settings.faults ?? (Object.keys(SICK_FAULTS) as SickFaultName[])
  const names = wanted.filter((name) => site.shim !== null || !('needsShim' in SICK_FAULTS[name]))
  for (const name of wanted)
    if (!names.includes(name)) run.progress(`SKIPPED: ${name} needs the C compiler cc`)
  const round = (): Step[] =>
    names
      .flatMap((name) => {
        const follower = random() < 0.7 ? 'follower' : 'third'
        const places = settings.at === undefined ? (['primary', follower] as const) : [settings.at]
        return places.map((at) => ({ name, at, offsetRatio: random(), order: random() }))
      })
      .sort((a, b) => a.order - b.order)
  const steps = round()
  while (steps.length > 0 && steps.length < (settings.runs ?? 0)) steps.push(...round())
  return steps.slice(0, settings.runs)
}

/**
 * Runs one fault and heals it.
 * @param copied the writes that every copy had before
 * @throws LabError if the copies do not recover
 */
async function disturb(
  run: Run,
  { name, at, offsetRatio }: Step,
  label: string,
  copied: readonly Call[],
): Promise<Times> {
  const { site, clients } = run
  const fault: SickFault = SICK_FAULTS[name]
  const violate = (text: string): void => {
    run.progress(`VIOLATION: ${text}`)
    run.violations.push(`${label}: ${text}`)
  }
  // A disk that was healed votes again only some seconds later, and two faults leave no quorum.
  await eventually('all hosts to vote', () => site.leader(), RECOVERY_TIMEOUT_MS)
  const roles = await untilFollowed(site)
  const host = roles[at]
  const other = at === 'primary' ? roles.follower : roles.primary
  const healthy = HOSTS.filter((one) => one !== host)
  const loggedLength = site.logOf(roles.primary).length

  run.progress(`${label}, host${host}`)
  const startedMs = performance.now()
  const heal = await fault.begin({ site, host, other, offsetRatio })
  await delay(fault.forMs ?? FAULT_MS)
  if (fault.isOutage !== true) {
    // A timeout shows in the pause of the writes.
    const leftMs = startedMs + FAULT_MS_MAX - performance.now()
    await Promise.allSettled([clients.untilWritten(healthy, performance.now(), leftMs)])
    for (const one of healthy) {
      const defect = await findDefect(site, one, copied)
      if (defect !== null) violate(`a good copy was replaced: ${defect}`)
    }
  }
  run.progress('healing')
  await heal()
  const healedMs = performance.now()
  for (const one of HOSTS.filter((each) => site.node(each).hasCrashed)) {
    violate(`host${one} has ended by itself`)
    await site.node(one).kill(true)
    await site.node(one).client()
  }

  await untilFollowed(site)
  const followMs = performance.now() - healedMs
  await clients.untilWritten(HOSTS, performance.now(), RECOVERY_TIMEOUT_MS)
  const sinceMs = fault.isOutage === true ? healedMs : startedMs
  const pauseMs = worst(healthy.map((one) => longestPauseMs(clients.calls, one, sinceMs)))
  run.progress(`writes paused ${Math.round(pauseMs)} ms; all follow ${Math.round(followMs)} ms`)
  if (!run.settings.isShort && pauseMs > FAULT_MS_MAX)
    violate(`the writes paused for ${Math.round(pauseMs)} ms`)
  const logged = site.logOf(roles.primary).slice(loggedLength)
  if (fault.keepsRoles === true && logged.includes('is no longer the synchronous'))
    violate('a client has ended synchronous copying')
  return { pauseMs, followMs }
}

/** Waits until two copies follow one primary closely, and one of them is synchronous. */
export function untilFollowed(site: Site): Promise<Parts> {
  const attempt = async (): Promise<Parts> => {
    const copies = await Promise.all(HOSTS.map((host) => site.ownCopyAt(host)))
    const primary = copies.findIndex((copy) => copy?.activity === 'serving')
    const { epoch, takeover } = copies[primary] ?? {}
    const follower = HOSTS.find((host) => takeover?.synchronousFollower === `host${host}`)
    const following = copies.filter(
      (copy) =>
        copy?.activity === 'following' &&
        copy.epoch === epoch &&
        copy.problem === null &&
        (copy.lagMs ?? Infinity) < LAG_MS_MAX,
    )
    if (follower !== undefined && following.length === HOSTS.length - 1)
      return { primary, follower, third: 3 - primary - follower }
    const states = copies.map((copy, host) =>
      copy === undefined
        ? `host${host} has no copy`
        : `host${host} is ${copy.activity} (epoch ${copy.epoch}, lag ${copy.lagMs}, ${copy.problem?.reason ?? 'no problem'})`,
    )
    throw new Error(`${states.join('; ')}; synchronous: ${takeover?.synchronousFollower ?? 'none'}`)
  }
  return eventually('all copies to follow', attempt, RECOVERY_TIMEOUT_MS)
}

/** Waits until every copy has the writes that are acknowledged now, and returns those. */
async function untilCopiesAreGood(
  { site, clients }: Run,
  timeoutMs = REPAIR_TIMEOUT_MS,
): Promise<Call[]> {
  const acknowledged = clients.calls.filter(({ outcome }) => outcome === 'done')
  for (const host of HOSTS) {
    const attempt = async (): Promise<void> => {
      const defect = await findDefect(site, host, acknowledged)
      if (defect !== null) throw new Error(defect)
    }
    await eventually('good copies', attempt, timeoutMs)
  }
  return acknowledged
}

export function longestPauseMs(calls: readonly Call[], host: number, sinceMs: number): number {
  const times = calls
    .filter((call) => call.host === host && call.outcome === 'done' && isWrite(call))
    .map(({ returnedAt }) => returnedAt)
    .filter((atMs) => atMs > sinceMs)
    .sort((a, b) => a - b)
  return worst(times.map((atMs, index) => atMs - (times[index - 1] ?? sinceMs)))
}

/** Counts and deletes the files that were kept aside, which would fill the disks. */
function removeUnmerged({ site, figures }: Run): void {
  const paths = HOSTS.flatMap((host) => site.unmergedOf(host))
  figures['unmerged files'] = Number(figures['unmerged files'] ?? 0) + paths.length
  for (const path of paths)
    for (const ending of ['', '.wal']) rmSync(path + ending, { force: true })
}
