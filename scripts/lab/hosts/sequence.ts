/** Runs one seeded sequence of events on a new mesh, with clients throughout. */
import { LAST_RELEASE } from '../../../test/released/recordings.ts'
import { createRandom, shuffle } from '../../../src/base/core/random.ts'
import type { Report } from '../report.ts'
import { LabError } from '../lab-error.ts'
import { Clients, isWrite } from '../takeover/clients.ts'
import { type EventName, EVENTS, NEEDING_ADVICE } from './events.ts'
import { Bridge, type Host } from './host.ts'
import { judgeHistory, repair, untilAgreed, untilWhole } from './judge.ts'
import { Site } from './site.ts'

const EVENTS_PER_SEQUENCE = 3
const HABIT = { weights: { insert: 3, transaction: 1, write: 1, read: 2 }, pauseMs: 1_500 }

export interface Sequence {
  readonly seed: number
  readonly events: readonly EventName[]
  readonly folder: string
  /** The folder of the installed packages. */
  readonly packages: string
  readonly isShort: boolean
}

/** Every fifth sequence begins with the upgrade. A rotation is long, and runs only if named. */
export function eventsOf(seed: number): EventName[] {
  const names = (Object.keys(EVENTS) as EventName[]).filter(
    (name) => name !== 'upgrade' && name !== 'rotation',
  )
  const first: EventName[] = seed % 5 === 0 ? ['upgrade'] : []
  return [...first, ...shuffle(createRandom(seed), names)].slice(0, EVENTS_PER_SEQUENCE)
}

export async function runSequence({
  seed,
  events,
  folder,
  packages,
  isShort,
}: Sequence): Promise<Report> {
  const random = createRandom(seed)
  // A node in the background has a session of its own, which the kernel shields from busy loops.
  const style = events.includes('starvation') || random() < 0.5 ? 'service' : 'restart'
  const bridge = await Bridge.create()
  const site = new Site(bridge, folder, packages, style)
  const clients = new Clients(site, createRandom(-seed))
  const figures: Record<string, string | number> = { 'boots by': style }
  let step = 'the start'
  try {
    await site.found(events[0] === 'upgrade' ? LAST_RELEASE : 'current')
    clients.start([HABIT])
    await untilAgreed(site, clients)
    for (const [index, name] of events.entries()) {
      const hosts = shuffle(random, [...site.hosts]) as [Host, Host, Host]
      step = `${index + 1}. ${name}, from host ${hosts[0].index}`
      process.stderr.write(`${new Date().toISOString()} ${step}\n`)
      await EVENTS[name]({ site, clients, random, hosts, isShort })
      const endedMs = performance.now()
      const commands = NEEDING_ADVICE.has(name) ? await repair(site, clients) : null
      if (commands === null) await untilWhole(site, clients)
      const seconds = Math.round((performance.now() - endedMs) / 1_000)
      figures[step] = [`whole after ${seconds} s`, ...(commands ?? [])].join('; ')
    }
    step = 'the end'
    await clients.stop()
    const acknowledged = clients.calls.filter((call) => isWrite(call) && call.outcome === 'done')
    figures['acknowledged writes'] = acknowledged.length
    return { figures, violations: await judgeHistory(site, clients) }
  } catch (error) {
    if (!(error instanceof LabError)) throw error
    return { figures, violations: [`${step}: ${error.message}`] }
  } finally {
    await Promise.all([clients.stop(), ...site.hosts.map((host) => host.powerOff())])
    bridge.remove()
  }
}
