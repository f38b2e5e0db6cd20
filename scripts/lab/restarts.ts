/** `npm run lab -- restarts`: hosts restart in overlapping turns. docs/LAB.md has the rules. */
import { spawn } from 'node:child_process'
import { resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createRandom, type Random, randomInteger, shuffle } from '../../src/base/core/random.ts'
import type { MemberRecord } from '../../src/mesh/membership/core/types.ts'
import { readFlags } from '../flags.ts'
import { cloneFaults } from './clones.ts'
import { Fleet } from './fleet.ts'
import { LabNetwork } from './network.ts'
import { checkMachine, createFolder, removeFolder, removeLeftovers } from './ownership.ts'
import { createMeshProgram, type Program, readMeshLine } from './programs.ts'

const HOSTS = 5
/** Every other host is started with this one as its seed. */
const SEED_HOST = 0
const OLD_HOSTS = 2
const MEET_WITHIN_MS = 30_000
/** After this time a starting node has given up its first dials. */
const FIRST_DIALS_MS = 6_000

const usage = `npm run lab -- restarts [flags]

${HOSTS} hosts restart in two overlapping groups, and the first group stalls while the second starts. Halfway, an empty machine replaces the seed. First, clones of a primary, a follower and an application's node are started during writes. Needs root and: apt-get install -y iproute2 nftables

  --rounds N     rounds (default 20)
  --short        2 rounds
  --seed N       of the schedule (default 1)
  --busy N       busy processes beside the hosts (default 0)
  --old FOLDER   ${OLD_HOSTS} hosts run this built checkout, and restarts are timed beside it
  --logs FOLDER  keep what every process says
  --check        end with code 1 if a clone does harm, or a round leaves the hosts apart for ${MEET_WITHIN_MS / 1000} s`

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      rounds: { type: 'string', default: '20' },
      short: { type: 'boolean', default: false },
      seed: { type: 'string', default: '1' },
      busy: { type: 'string', default: '0' },
      old: { type: 'string' },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
    },
  })
  checkMachine([])
  removeLeftovers()
  const faults = await cloneFaults(values.old)
  for (const fault of faults) console.log(`VIOLATION: ${fault}`)
  const folder = createFolder()
  const network = new LabNetwork(HOSTS)
  // Also after a signal.
  process.once('exit', () => {
    network.remove()
    removeFolder(folder)
  })
  const program = programOf(folder, values.old)
  const fleet = new Fleet({ program, network, logFolder: values.logs ?? null })
  // Each ends with its input, also if the lab is killed.
  const busy = Array.from({ length: Number(values.busy) }, () =>
    spawn('sh', ['-c', 'while :; do :; done & read -r _; kill $!']),
  )
  try {
    await fleet.startAll(() => undefined)
    const rounds = values.short ? 2 : Number(values.rounds)
    const late = await countLateRounds(fleet, rounds, createRandom(Number(values.seed)))
    if (late > 0) console.log(`VIOLATION: ${late} of ${rounds} rounds were late`)
    else if (faults.length === 0) console.log('No violation.')
    return values.check && late + faults.length > 0 ? 1 : 0
  } finally {
    for (const { stdin } of busy) stdin.end()
    await fleet.stop()
  }
}

function programOf(folder: string, old: string | undefined): Program {
  const program = { ...createMeshProgram(folder, HOSTS), read: readerOfNewestIdentities() }
  if (old === undefined) return program
  return {
    ...program,
    command: (host, addresses) => {
      const command = program.command(host, addresses)
      return host < HOSTS - OLD_HOSTS ? command : command.with(1, resolve(old, 'bin', 'rdb.js'))
    },
  }
}

/** Late news of the replaced seed says nothing about the machine that has its name now. */
function readerOfNewestIdentities(): Program['read'] {
  const newest = new Map<number, Pick<MemberRecord, 'peerId' | 'datagramEpoch'>>()
  return (line) => {
    const said = readMeshLine(line)
    if (said === null) return null
    const { record } = (JSON.parse(line) as { event: { record: MemberRecord } }).event
    const known = newest.get(said.about) ?? record
    if (known.datagramEpoch <= record.datagramEpoch) newest.set(said.about, record)
    return newest.get(said.about)?.peerId === record.peerId ? said : null
  }
}

async function countLateRounds(fleet: Fleet, rounds: number, random: Random): Promise<number> {
  let late = 0
  for (let round = 1; round <= rounds; round++) {
    const replacesSeed = round === Math.ceil(rounds / 2)
    await restartAll(fleet, random, replacesSeed)
    const sinceMs = performance.now()
    await fleet.agreed()
    const tookMs = performance.now() - sinceMs
    if (tookMs > MEET_WITHIN_MS) late++
    const note = replacesSeed ? ', with a new seed' : ''
    console.log(`round ${round}${note}: one mesh after ${(tookMs / 1000).toFixed(1)} s`)
  }
  return late
}

/** Each group has seen the other leave, and never both run, until the stall ends. */
async function restartAll(fleet: Fleet, random: Random, replacesSeed: boolean): Promise<void> {
  const second = shuffle(random, fleet.hosts)
  const first = second.splice(0, 2 + randomInteger(random, 2))
  const stop = (hosts: readonly number[]) => Promise.all(hosts.map((host) => fleet.leave(host)))
  const start = (hosts: readonly number[]) =>
    Promise.all(
      hosts.map((host) => fleet.start(host, { isNew: replacesSeed && host === SEED_HOST })),
    )
  const last = second.splice(0, 1)
  await stop(first)
  await stop(second)
  await start(first)
  await fleet.agreed()
  await delay(randomInteger(random, 3_000))
  await stop(last)
  for (const host of first) fleet.signal(host, 'SIGSTOP')
  for (const hosts of [second, last]) {
    await start(hosts)
    await delay(FIRST_DIALS_MS + randomInteger(random, 3_000))
  }
  for (const host of first) fleet.signal(host, 'SIGCONT')
}
