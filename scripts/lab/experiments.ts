/**
 * The experiments. Each starts with a fleet whose hosts see each other, and returns its figures.
 * A figure is Infinity if its event does not happen in time. An experiment that cannot continue
 * throws a LabError.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { MARGIN } from '../bench/verdict.ts'
import type { Fleet } from './fleet.ts'
import { LabError } from './lab-error.ts'
import { type Figure, median, worst } from './figures.ts'

export interface Settings {
  readonly runs: number
  readonly seconds: number
  readonly percent: number
  readonly progress: (text: string) => void
}

export type Experiment = (fleet: Fleet, settings: Settings) => Promise<Figure[]>

const detectionMs = 90_000
const newsMs = 60_000
const healMs = 300_000
/** Pause between two changes, in which the connections and syncs of the first one end. */
const settleMs = 3000
const idleSettleMs = 30_000
/** A member that was overloaded in the last minute gets more time, and starts overload them all. */
const calmMs = 100_000
const pauseMs = 3000
const stallMs = 2500
/** Long enough for a failure, and short enough for the shortest probation. */
const freezeMs = 15_000
/** After this time a node has found a detour, and its pings on the cut link have become rare. */
const linkCutMs = 60_000
/** Time after a stall within which a suspicion that it caused has ended, either way. */
const afterStallMs = 4000
/** The cost of an idle node of 0.5.0 as multiples of Serf's, which hold for one size of mesh. */
const publishedIdle = { cpu: 1 / 0.3, memory: 149 / 15, traffic: 1.5 / 0.4 }
const publishedNodes = 30

interface Detection {
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Measures the time until the first and the last survivor report a victim as failed. `lastMs` is
 * Infinity if a survivor has not reported all victims.
 */
async function detection(
  fleet: Fleet,
  victims: readonly number[],
  sinceMs: number,
): Promise<Detection> {
  const survivors = fleet.hosts.filter((host) => !victims.includes(host))
  await fleet.until(
    () =>
      victims.every(
        (victim) => fleet.sightings.timesOfAll('failed', victim, survivors, sinceMs) !== null,
      ),
    detectionMs,
  )
  const times = victims
    .flatMap((victim) => fleet.sightings.times('failed', victim, survivors, sinceMs))
    .map((atMs) => (atMs === null ? Infinity : atMs - sinceMs))
  return { firstMs: Math.min(...times), lastMs: worst(times) }
}

/** Chooses another host than the seed, and not the same in successive runs. */
function victimOf(fleet: Fleet, run: number): number {
  return fleet.hosts.at(-1 - (run % Math.min(3, fleet.hosts.length - 1))) ?? 0
}

async function backAgain(fleet: Fleet, hosts: readonly number[]): Promise<void> {
  for (const host of hosts) await fleet.start(host)
  await fleet.agreed()
  await delay(settleMs)
}

async function detections(
  fleet: Fleet,
  { runs, progress }: Settings,
  what: string,
  vanish: (host: number) => void,
  mend: (host: number) => void,
  waitMs = 0,
): Promise<Detection[]> {
  const found: Detection[] = []
  for (let run = 0; run < runs; run++) {
    await delay(waitMs)
    const victim = victimOf(fleet, run)
    const sinceMs = performance.now()
    vanish(victim)
    const one = await detection(fleet, [victim], sinceMs)
    found.push(one)
    progress(
      `${what} ${run + 1} of ${runs}: first ${Math.round(one.firstMs)} ms, last ${Math.round(one.lastMs)} ms`,
    )
    mend(victim)
    await backAgain(fleet, [victim])
  }
  return found
}

function detectionFigures(name: string, found: readonly Detection[], targetMs: number): Figure[] {
  const lasts = found.map(({ lastMs }) => lastMs)
  return [
    {
      name: `${name}: first report, median`,
      value: median(found.map(({ firstMs }) => firstMs)),
      unit: 'ms',
    },
    { name: `${name}: last survivor, median`, value: median(lasts), unit: 'ms' },
    {
      name: `${name}: last survivor, worst of ${lasts.length}`,
      value: worst(lasts),
      unit: 'ms',
      target: targetMs,
    },
  ]
}

const kill: Experiment = async (fleet, settings) =>
  detectionFigures(
    `SIGKILL of one of ${fleet.network.size}`,
    await detections(
      fleet,
      settings,
      'kill',
      (host) => {
        fleet.kill(host)
      },
      () => undefined,
    ),
    1000,
  )

const cut: Experiment = async (fleet, settings) =>
  detectionFigures(
    `host cut off, of ${fleet.network.size}`,
    await detections(
      fleet,
      settings,
      'cut',
      (host) => {
        fleet.network.cut([host])
      },
      (host) => {
        fleet.kill(host)
        fleet.network.cut([])
      },
    ),
    5000,
  )

/** A process that hangs keeps its connections open, so only its silence tells. */
const hang: Experiment = async (fleet, settings) =>
  detectionFigures(
    `process hangs, of ${fleet.network.size}`,
    await detections(
      fleet,
      settings,
      'hang',
      (host) => {
        fleet.signal(host, 'SIGSTOP')
      },
      (host) => {
        fleet.kill(host)
      },
      calmMs,
    ),
    5000,
  )

const killThird: Experiment = async (fleet, { runs, progress }) => {
  const found: number[] = []
  for (let run = 0; run < runs; run++) {
    const victims = fleet.hosts.slice(-Math.floor(fleet.hosts.length / 3))
    const sinceMs = performance.now()
    for (const victim of victims) fleet.kill(victim)
    found.push((await detection(fleet, victims, sinceMs)).lastMs)
    progress(
      `kill-third ${run + 1} of ${runs}: all agree after ${Math.round(found.at(-1) ?? NaN)} ms`,
    )
    if (run < runs - 1) await backAgain(fleet, victims)
  }
  const name = `SIGKILL of a third of ${fleet.network.size}: all agree`
  return [
    { name: `${name}, median`, value: median(found), unit: 'ms' },
    { name: `${name}, worst of ${runs}`, value: worst(found), unit: 'ms', target: 5000 },
  ]
}

/** Counts failures and suspicions that are reported during `during`, while all members run. */
async function falseAlarms(
  fleet: Fleet,
  name: string,
  during: () => Promise<void>,
): Promise<Figure[]> {
  const sinceMs = performance.now()
  await during()
  const failures = fleet.sightings.since('failed', sinceMs)
  const suspicions = fleet.sightings.since('suspected', sinceMs)
  return [
    {
      name: `${name}: false failures, all observers`,
      value: failures.length,
      unit: 'count',
      target: 0,
    },
    {
      name: `${name}: members falsely failed`,
      value: new Set(failures.map(({ about }) => about)).size,
      unit: 'count',
      target: 0,
    },
    { name: `${name}: suspicions, all observers`, value: suspicions.length, unit: 'count' },
  ]
}

const loss: Experiment = async (fleet, { percent, seconds }) => {
  fleet.network.setLoss(percent)
  try {
    return await falseAlarms(
      fleet,
      `${percent} % loss for ${seconds} s, ${fleet.network.size}`,
      () => delay(seconds * 1000),
    )
  } finally {
    fleet.network.setLoss(0)
  }
}

const pause: Experiment = async (fleet, { seconds }) => {
  const victim = victimOf(fleet, 0)
  const rounds = Math.max(1, Math.round((seconds * 1000) / (2 * pauseMs)))
  return await falseAlarms(
    fleet,
    `one of ${fleet.network.size} paused 3 s, ${rounds} times`,
    async () => {
      for (let round = 0; round < rounds; round++) {
        fleet.signal(victim, 'SIGSTOP')
        await delay(pauseMs)
        fleet.signal(victim, 'SIGCONT')
        await delay(pauseMs)
      }
    },
  )
}

/**
 * Kills a node, starts it again and then stalls it, run after run. A member that has refuted a
 * suspicion gets more time for a minute, so each stall hits a new process.
 */
const deployed: Experiment = async (fleet, { runs, progress }) => {
  const kills: Detection[] = []
  let failedStalls = 0
  for (let run = 0; run < runs; run++) {
    const victim = fleet.hosts[run % fleet.hosts.length] ?? 0
    const killedMs = performance.now()
    fleet.kill(victim)
    const found = await detection(fleet, [victim], killedMs)
    kills.push(found)
    await backAgain(fleet, [victim])
    const stalledMs = performance.now()
    fleet.signal(victim, 'SIGSTOP')
    await delay(stallMs)
    fleet.signal(victim, 'SIGCONT')
    await delay(afterStallMs)
    const failures = fleet.sightings.since('failed', stalledMs).length
    if (failures > 0) failedStalls++
    progress(
      `run ${run + 1} of ${runs}: the kill is known to all after ${Math.round(found.lastMs)} ms; ${failures} failures reported in the stall`,
    )
    await fleet.agreed()
  }
  return [
    ...detectionFigures(`SIGKILL of one of ${fleet.network.size}`, kills, 500),
    {
      name: `stalls of ${stallMs / 1000} s that failed a member, of ${runs}`,
      value: failedStalls,
      unit: 'count',
      target: 0,
    },
  ]
}

const idle: Experiment = async (fleet, { seconds }) => {
  await delay(idleSettleMs)
  const before = fleet.figures()
  const sinceMs = performance.now()
  await delay(seconds * 1000)
  const after = fleet.figures()
  const tookSeconds = (performance.now() - sinceMs) / 1000
  const rates = (key: keyof (typeof after)[number]): number[] =>
    after.map((one, index) => (one[key] - (before[index]?.[key] ?? 0)) / tookSeconds)
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, value) => sum + value, 0) / values.length
  const guard = (figure: keyof typeof publishedIdle): Pick<Figure, 'target'> =>
    fleet.network.size === publishedNodes
      ? { target: { timesSerf: MARGIN * publishedIdle[figure] } }
      : {}
  const name = `idle for ${seconds} s, a node of ${fleet.network.size}`
  return [
    {
      name: `${name}: CPU, mean`,
      value: 100 * mean(rates('cpuSeconds')),
      unit: '%',
      ...guard('cpu'),
    },
    { name: `${name}: CPU, worst node`, value: 100 * worst(rates('cpuSeconds')), unit: '%' },
    {
      name: `${name}: datagrams sent`,
      value: mean(rates('sentDatagramBytes')),
      unit: 'B/s',
    },
    {
      name: `${name}: datagrams received`,
      value: mean(rates('receivedDatagramBytes')),
      unit: 'B/s',
    },
    {
      name: `${name}: all packets sent`,
      value: mean(rates('sentBytes')),
      unit: 'B/s',
      ...guard('traffic'),
    },
    {
      name: `${name}: all packets received`,
      value: mean(rates('receivedBytes')),
      unit: 'B/s',
      ...guard('traffic'),
    },
    {
      name: `${name}: resident memory`,
      value: mean(after.map(({ rssBytes }) => rssBytes)) / 1e6,
      unit: 'MB',
      ...guard('memory'),
    },
  ]
}

/** Lets a host join with a new identity, again and again. It leaves in between. */
const join: Experiment = async (fleet, { runs, progress }) => {
  const host = victimOf(fleet, 0)
  const others = fleet.hosts.filter((one) => one !== host)
  const waits = { sees: [] as number[], isSeen: [] as number[], both: [] as number[] }
  for (let run = 0; run < runs; run++) {
    await fleet.leave(host)
    // serf may report a host that leaves for the second time as failed, so accept either state.
    if (!(await fleet.until(() => fleet.sightings.isAgreed(others), newsMs)))
      throw new LabError(`not all have heard that host ${host} left`)
    await delay(1000)
    const sinceMs = performance.now()
    const openMs = await fleet.start(host, { isNew: true })
    const seesAll = (): number[] | null => {
      const times = others.map(
        (other) => fleet.sightings.timesOfAll('joined', other, [host], sinceMs)?.[0] ?? null,
      )
      return times.every((atMs) => atMs !== null) ? times : null
    }
    const seenByAll = (): number[] | null =>
      fleet.sightings.timesOfAll('joined', host, others, sinceMs)
    await fleet.until(() => seenByAll() !== null && seesAll() !== null, newsMs)
    const waited = (times: readonly number[] | null): number =>
      times === null ? Infinity : Math.max(0, worst(times) - openMs)
    const [sees, isSeen] = [waited(seesAll()), waited(seenByAll())]
    waits.sees.push(sees)
    waits.isSeen.push(isSeen)
    waits.both.push(Math.max(sees, isSeen))
    progress(
      `join ${run + 1} of ${runs}: sees all after ${Math.round(sees)} ms, is seen by all after ${Math.round(isSeen)} ms`,
    )
  }
  const name = `join of ${fleet.network.size}`
  return [
    { name: `${name}: sees all, median`, value: median(waits.sees), unit: 'ms' },
    { name: `${name}: seen by all, median`, value: median(waits.isSeen), unit: 'ms' },
    {
      name: `${name}: both, median of ${runs}`,
      value: median(waits.both),
      unit: 'ms',
      target: 500,
    },
    { name: `${name}: both, worst of ${runs}`, value: worst(waits.both), unit: 'ms', target: 2000 },
  ]
}

/** Lets another host leave in each run, and measures from the signal to the last report. */
const leave: Experiment = async (fleet, { runs, progress }) => {
  const found: number[] = []
  for (let run = 0; run < runs; run++) {
    const host = fleet.hosts.at(-1 - (run % (fleet.hosts.length - 1))) ?? 0
    const others = fleet.hosts.filter((one) => one !== host)
    const sinceMs = performance.now()
    const times = (): number[] | null => fleet.sightings.timesOfAll('left', host, others, sinceMs)
    await Promise.all([fleet.leave(host), fleet.until(() => times() !== null, newsMs)])
    found.push(worst(times() ?? [Infinity]) - sinceMs)
    progress(`leave ${run + 1} of ${runs}: all know after ${Math.round(found.at(-1) ?? NaN)} ms`)
    await backAgain(fleet, [host])
  }
  const name = `leave of one of ${fleet.network.size}: all know, median`
  return [{ name, value: median(found), unit: 'ms' }]
}

/** Separates two fifths of the hosts from the others until every timer has run out. */
const heal: Experiment = async (fleet, { seconds, progress }) => {
  const minority = fleet.hosts.slice(0, Math.floor(fleet.hosts.length * 0.4))
  fleet.network.partition(minority)
  await delay(seconds * 1000)
  const isApart = fleet.hosts.every(
    (by) =>
      fleet.sightings.present(by).size ===
      (minority.includes(by) ? minority.length : fleet.hosts.length - minority.length) - 1,
  )
  progress(isApart ? 'both sides have given the other up' : 'not all have given the other side up')
  const sinceMs = performance.now()
  fleet.network.cut([])
  const isHealed = await fleet.until(() => fleet.sightings.isAgreed(fleet.hosts), healMs)
  return [
    {
      name: `heal after ${seconds} s apart, ${fleet.network.size}: all see all`,
      value: isHealed ? performance.now() - sinceMs : Infinity,
      unit: 'ms',
    },
  ]
}

/** Causes the faults whose log lines are hardest to get right. The fleet's judge checks them. */
const events: Experiment = async (fleet, { progress }) => {
  const victim = victimOf(fleet, 0)
  const freeze = async (): Promise<void> => {
    fleet.signal(victim, 'SIGSTOP')
    await delay(freezeMs)
    fleet.signal(victim, 'SIGCONT')
  }
  progress('a freeze, and a second one across the end of the probation')
  await freeze()
  await delay(25_000)
  await freeze()
  await fleet.agreed()
  progress('a link is cut and repaired')
  fleet.network.cutPaths([
    [0, victim],
    [victim, 0],
  ])
  await delay(linkCutMs)
  fleet.network.cut([])
  await delay(15_000)
  progress('a kill and a restart')
  fleet.kill(victim)
  await delay(settleMs)
  await backAgain(fleet, [victim])
  return []
}

export const experiments: Readonly<Record<string, Experiment>> = {
  kill,
  cut,
  hang,
  'kill-third': killThird,
  loss,
  pause,
  idle,
  join,
  leave,
  heal,
  deployed,
  events,
}
