// Measures the cost of the coordination group: the CPU time of its leader, its other voters and a
// node that does not vote. It compares idle nodes before and after the group is founded, and then
// measures 1,000 lease renewals a second.
import { fileURLToPath } from 'node:url'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import Table from 'cli-table3'
import { callControlOnce } from '../../dist/base/control/control-client.js'
import { readFlags } from '../flags.ts'
import { BenchMesh, until } from './node-mesh.mjs'
import { cpuSeconds, hasProcessFigures } from './node-process-figures.ts'

const { values: flags } = readFlags(
  `npm run bench -- coordination [--short] [--check]

Starts six nodes on loopback, then three that hold 3,334 leases: about 3 minutes.

  --only PART  idle or renewals
  --short      one minute: that it runs to its end, not for figures
  --check      exit 1 when a target is missed`,
  {
    options: {
      only: { type: 'string' },
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
    },
  },
)
if (!hasProcessFigures) {
  console.error('bench coordination reads CPU times from /proc, which this system does not have.')
  process.exit(2)
}
const seconds = flags.short ? 5 : 30
const settleSeconds = flags.short ? 3 : 15
/** Default time of a lease. Renewing each one after a third of it makes 1,000 renewals a second. */
const ttlMs = 10_000
const leases = [1_112, 1_111, 1_111]
const leaseCount = leases.reduce((sum, count) => sum + count, 0)

/** Returns the percentage of a core that each process uses. */
async function measureCpu(pids) {
  const before = pids.map(cpuSeconds)
  const sinceMs = performance.now()
  await sleep(seconds * 1_000)
  const tookSeconds = (performance.now() - sinceMs) / 1_000
  return pids.map((pid, at) => (100 * (cpuSeconds(pid) - before[at])) / tookSeconds)
}

const statusOf = (dataDir) => callControlOnce({ dataDir }, { method: 'coordination-status' })

async function found(dataDir, voters) {
  await callControlOnce({ dataDir }, { method: 'coordination-init' })
  await until(`${voters} voters`, async () => (await statusOf(dataDir)).voters.length === voters)
}

async function measureIdle() {
  const mesh = await BenchMesh.create()
  const raw = spawn(
    process.execPath,
    [fileURLToPath(new URL('raw-heartbeats.mjs', import.meta.url))],
    {
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  )
  try {
    await once(raw.stdout, 'data', { signal: AbortSignal.timeout(60_000) })
    const first = await mesh.start('idle1', [], { hasCopy: false })
    const names = ['idle2', 'idle3', 'idle4', 'idle5', 'idle6']
    const nodes = [first]
    for (const name of names) nodes.push(await mesh.start(name, [first.seed], { hasCopy: false }))
    for (const node of nodes)
      await until(`${node.name} to see all`, () => node.seesAlive(...nodes), { pollMs: 50 })
    const pids = nodes.map(({ child }) => child.pid)
    await sleep(settleSeconds * 1_000)
    const before = await measureCpu(pids)
    await found(first.dataDir, 5)
    await sleep(settleSeconds * 1_000)
    const [rawCpu, ...after] = await measureCpu([raw.pid, ...pids])
    const { voters } = await statusOf(first.dataDir)
    const added = (chosen) => {
      const values = nodes.flatMap(({ name }, at) =>
        chosen(voters.find((voter) => voter.name === name)) ? [after[at] - before[at]] : [],
      )
      return values.reduce((sum, value) => sum + value, 0) / values.length
    }
    return {
      raw: rawCpu,
      leader: added((voter) => voter?.isLeader === true),
      voters: added((voter) => voter?.isLeader === false),
      others: added((voter) => voter === undefined),
    }
  } finally {
    raw.stdin.end()
    await mesh.stop()
  }
}

async function startHolder(mesh, name, seeds) {
  const dataDir = join(mesh.folder, name)
  await mkdir(dataDir, { mode: 0o700 })
  await copyFile(join(mesh.folder, 'key', 'keyring'), join(dataDir, 'keyring'))
  const settings = { name, dataDir, listen: '127.0.0.1:0', seeds, http: { listen: 'off' } }
  const program = fileURLToPath(new URL('coordination-holder.mjs', import.meta.url))
  const child = spawn(process.execPath, [program, JSON.stringify(settings)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const read = async () => JSON.parse((await lines.next()).value)
  const ask = async (request) => {
    child.stdin.write(`${JSON.stringify(request)}\n`)
    return await read()
  }
  return { name, dataDir, child, ask, ...(await read()) }
}

async function measureRenewals() {
  const mesh = await BenchMesh.create()
  const holders = []
  try {
    for (const at of leases.keys())
      holders.push(
        await startHolder(
          mesh,
          `holder${at + 1}`,
          holders.slice(0, 1).map(({ address }) => address),
        ),
      )
    const [{ dataDir }] = holders
    await until('three members', async () => {
      const members = await callControlOnce({ dataDir }, { method: 'members' })
      return members.filter(({ state }) => state === 'alive').length === holders.length
    })
    await found(dataDir, 3)
    await Promise.all(holders.map(({ ask }, at) => ask({ leases: leases[at], ttlMs })))
    await sleep(ttlMs)
    const cpu = await measureCpu(holders.map(({ child }) => child.pid))
    const held = await Promise.all(holders.map(({ ask }) => ask({})))
    const { voters } = await statusOf(dataDir)
    const leader = holders.findIndex(({ name }) =>
      voters.some((one) => one.isLeader && one.name === name),
    )
    return {
      held: held.reduce((sum, one) => sum + one.held, 0),
      leaderCpu: cpu[leader],
      otherCpu: cpu.filter((_, at) => at !== leader).reduce((sum, one) => sum + one, 0) / 2,
    }
  } finally {
    for (const { child } of holders) child.kill('SIGKILL')
    await mesh.stop()
  }
}

const rows = []
if (flags.only !== 'renewals') {
  const { leader, raw, voters, others } = await measureIdle()
  rows.push(
    ['CPU of the leader, nothing to agree', leader, '%', 0.5],
    ['CPU of the same heartbeats over raw TLS', raw, '%', null],
    ['CPU of another voter', voters, '%', null],
    ['CPU of a node that does not vote', others, '%', 0.1],
  )
}
if (flags.only !== 'idle') {
  const { held, leaderCpu, otherCpu } = await measureRenewals()
  const name = '1,000 renewals a second'
  rows.push(
    [`${name}: leases lost`, leaseCount - held, '', 0],
    [`${name}: CPU of the leader`, leaderCpu, '%', null],
    [`${name}: CPU of another voter`, otherCpu, '%', null],
  )
}
const table = new Table({ head: ['', 'measured', 'at most'], style: { head: [], border: [] } })
for (const [name, value, unit, target] of rows)
  table.push([
    name,
    unit === '%' ? `${value.toFixed(2)} %` : value,
    target === null ? '' : `${target}${unit === '%' ? ' %' : ''}`,
  ])
console.log(table.toString())
const missed = rows.filter(([, value, , target]) => target !== null && value > target)
for (const [name] of missed) console.log(`missed: ${name}`)
process.exitCode = flags.check && missed.length > 0 ? 1 : 0
