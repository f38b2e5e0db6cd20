// The measures of bench copies, each on node processes that it is given.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { copyFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../../dist/client/connect.js'
import { until } from '../node-mesh.mjs'
import { watchMemory } from '../node-process-figures.ts'
import { copyOverTls, patchWithRsync } from './peers.mjs'

const LOCAL = '/*+ rdb: local-only, consistency=eventual */'
const NEWEST = 'SELECT coalesce(max(n), 0) FROM marks'
const PATIENT = { timeoutMs: 300_000, pollMs: 10 }
const COMMIT_EVERY_MS = 100

const quantile = (values, share) =>
  values.toSorted((a, b) => a - b)[Math.min(values.length - 1, Math.floor(share * values.length))]
const median = (values) => quantile(values, 0.5)
const sum = (values) => values.reduce((a, b) => a + b, 0)

/** CPU time of a process and its engine processes. Threads that have ended are left out. */
function cpuMs(pid) {
  return sum(
    readdirSync(`/proc/${pid}/task`).map((task) => {
      const read = (name) => readFileSync(`/proc/${pid}/task/${task}/${name}`, 'utf8')
      try {
        const children = read('children').split(' ').filter(Boolean)
        return Number(read('schedstat').split(' ')[0]) / 1e6 + sum(children.map(cpuMs))
      } catch (error) {
        if (error.code === 'ENOENT' || error.code === 'ESRCH') return 0
        throw error
      }
    }),
  )
}

/** A node with its copy of one database. */
export class Copy {
  /** The last number that was committed to `marks` here. */
  mark = 0

  constructor(node, database) {
    this.node = node
    this.database = database
  }

  async open() {
    await this.node.drill(5)
    this.client = await connect({ dataDir: this.node.dataDir })
    return this
  }

  /** Returns the first value of the last row. */
  async run(sql) {
    const result = await this.client.query(sql, { database: this.database, timeoutMs: 300_000 })
    let value
    for await (const row of result.rows()) value = Object.values(row)[0]
    return Number(value)
  }

  read(sql) {
    return this.run(`${LOCAL} ${sql}`)
  }

  commit() {
    return this.run(`INSERT INTO marks VALUES (${++this.mark})`)
  }

  untilAt(value, sql = NEWEST) {
    const isThere = () =>
      this.read(sql).then(
        (newest) => newest >= value && { newest },
        (error) => {
          if (error.details?.started !== 'no') throw error
        },
      )
    return until(`${this.node.name} to serve ${value}`, isThere, PATIENT)
  }

  has(name) {
    return existsSync(join(this.node.dataDir, 'copies', this.database, name))
  }

  async receivedBytes() {
    const text = await (await fetch(`${(await this.node.status()).http}/metrics`)).text()
    const lines = text.matchAll(/^reedbase_received_bytes_total\{.*\} (\S+)/gm)
    return sum(Array.from(lines, ([, bytes]) => Number(bytes)))
  }
}

/** `follow` starts the follower. The time runs from its first question to its whole copy. */
export async function firstCopy({ path }, source, follow) {
  const tlsMs = await copyOverTls(path, `${path}.tls`)
  await rm(`${path}.tls`)
  const memory = [watchMemory(source.node.pid)]
  const asked = until('a question', () => source.has('source.json'), { pollMs: 2 }).then(() =>
    performance.now(),
  )
  const follower = await follow()
  memory.push(watchMemory(follower.node.pid))
  await until('the first copy', () => follower.has('served'), { ...PATIENT, pollMs: 2 })
  const ms = performance.now() - (await asked)
  await follower.open()
  await follower.untilAt(0)
  // The follower then makes its spare file, and takes no state before that.
  await source.commit()
  await follower.untilAt(source.mark)
  const [sourceBytes, followerBytes] = memory.map((watch) => watch.peakBytes())
  for (const watch of memory) watch.stop()
  return { follower, bytes: (await stat(path)).size, ms, tlsMs, sourceBytes, followerBytes }
}

async function commitSteadily(source, commits, onCommitted = () => undefined) {
  const startedMs = performance.now()
  for (let count = 1; count <= commits; count++) {
    await source.commit()
    onCommitted()
    await sleep(Math.max(0, startedMs + count * COMMIT_EVERY_MS - performance.now()))
  }
}

/** From the answer to a commit until a read at the follower has returned its row. */
export async function commitToRow(source, follower, commits) {
  const first = source.mark + 1
  const [committedMs, seenMs] = [[], []]
  const watch = async () => {
    while (seenMs.length < commits) {
      const { newest } = await follower.untilAt(first + seenMs.length)
      while (first + seenMs.length <= newest) seenMs.push(performance.now())
    }
  }
  await Promise.all([
    commitSteadily(source, commits, () => committedMs.push(performance.now())),
    watch(),
  ])
  const delays = seenMs.map((atMs, index) => Math.max(0, atMs - committedMs[index]))
  return { p50Ms: median(delays), p99Ms: quantile(delays, 0.99) }
}

/**
 * CPU time of a follower and its engine for a commit whose row is then read there. The same reads
 * without commits are taken off.
 */
export async function followerCpu(source, follower, commits) {
  const spend = async (rounds, commit) => {
    const beforeMs = cpuMs(follower.node.pid)
    for (let round = 0; round < rounds; round++) {
      await Promise.all([commit?.(), sleep(COMMIT_EVERY_MS)])
      await follower.untilAt(source.mark)
    }
    return (cpuMs(follower.node.pid) - beforeMs) / rounds
  }
  const allMs = await spend(commits, () => source.commit())
  const readMs = await spend(Math.ceil(commits / 4))
  return { commitMs: allMs - readMs, readMs }
}

/** Counts the log and the checkpoint. rsync's time begins only when the checkpoint has ended. */
export async function changedRows({ path, change }, source, follower) {
  const checkpoint = async () => {
    await source.run('CHECKPOINT')
    await source.commit()
    await follower.untilAt(source.mark)
  }
  await checkpoint()
  await copyFile(path, `${path}.rsync`)
  const before = await follower.receivedBytes()
  await source.run(change)
  const startedMs = performance.now()
  await checkpoint()
  const ms = performance.now() - startedMs
  const bytes = (await follower.receivedBytes()) - before
  const rsync = await patchWithRsync(path, `${path}.rsync`)
  await rm(`${path}.rsync`)
  return { ms, bytes, rsync }
}

export async function warmReads({ read }, source, follower, pairs) {
  const taken = [[], []]
  for (let pair = -2; pair < pairs; pair++)
    for (const [index, copy] of [source, follower].entries()) {
      const startedMs = performance.now()
      await copy.read(read)
      if (pair >= 0) taken[index].push(performance.now() - startedMs)
    }
  return { primaryMs: median(taken[0]), followerMs: median(taken[1]) }
}

/** CPU time for each commit, at a primary that nobody follows and at the source, in turns. */
export async function writerCpu(plain, source, followers, { rounds, commits, isSteady }) {
  const taken = [[], []]
  for (let round = isSteady ? 0 : -1; round < rounds; round++)
    for (const [index, copy] of [plain, source].entries()) {
      const beforeMs = cpuMs(copy.node.pid)
      if (isSteady) await commitSteadily(copy, commits)
      else for (let count = 0; count < commits; count++) await copy.commit()
      if (copy === source) for (const follower of followers) await follower.untilAt(source.mark)
      if (round >= 0) taken[index].push((cpuMs(copy.node.pid) - beforeMs) / commits)
    }
  return { plainMs: sum(taken[0]) / rounds, followedMs: sum(taken[1]) / rounds }
}

/** Percent of a core, as the median over seconds: garbage of the work before is collected late. */
export async function idleCpu(copies, seconds) {
  const percents = copies.map(() => [])
  for (let second = 0; second < seconds; second++) {
    const before = copies.map(({ node }) => cpuMs(node.pid))
    const startedMs = performance.now()
    await sleep(1000)
    for (const [index, { node }] of copies.entries())
      percents[index].push(
        (100 * (cpuMs(node.pid) - before[index])) / (performance.now() - startedMs),
      )
  }
  return percents.map(median)
}

/** The longest time from a changed file until a read at the follower has its new row. */
export async function changedFile({ change, newest }, follower, changes) {
  await follower.untilAt(0, newest)
  const taken = []
  // The first change waits until the follower has made its spare folder.
  for (let count = 1; count <= changes + 1; count++) {
    await change(count)
    const startedMs = performance.now()
    await follower.untilAt(count, newest)
    taken.push(performance.now() - startedMs)
  }
  return Math.max(...taken.slice(1))
}
