/**
 * Runs docs/guides/mesh.md at the README's two nodes, and holds its output and its numbers to the
 * product. A block that shows output only reads, so it is repeated until that output comes, as a
 * reader would wait for it. Ports become free ones, and drills pin all loads, so that the machine
 * decides no route.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { LATENCY_OPTIONS } from '../../src/mesh/latency/core/options.ts'
import { PING_OPTION_SPECS } from '../../src/mesh/latency/options.ts'
import { LOAD_OPTIONS } from '../../src/mesh/load/core/options.ts'
import { PROBATION_BASE_MAX_MS } from '../../src/mesh/membership/core/detection/flap-damping.ts'
import { PROBATION_PERIODS_MIN } from '../../src/mesh/membership/core/members/lifecycle.ts'
import { HIGH_SHARE } from '../../src/mesh/membership/core/detection/watch.ts'
import { EVIDENCE_REASONS } from '../../src/mesh/membership/core/members/event-reasons.ts'
import { parseMembershipOptions } from '../../src/mesh/membership/core/options.ts'
import { expectOnlyWarnings, OF_A_KILLED_NODE } from '../support/expected-warnings.ts'
import { type GuideBlock, guideBlocks, missingLines } from '../support/processes/guide-shell.ts'
import type { CommandResult } from '../support/processes/nodes.ts'
import { killNodesIn, runWithPid, startAsInReadme } from '../support/processes/readme-start.ts'

expectOnlyWarnings(...OF_A_KILLED_NODE, /^this node is on probation/)

const root = fileURLToPath(new URL('../..', import.meta.url))
const page = 'docs/guides/mesh.md'
const text = (await readFile(join(root, page), 'utf8')).replaceAll(/\s+/g, ' ')
const blocks = await guideBlocks(page)
/** Longer than the longest probation. */
const WAIT_MS = 90_000
const IDLE = 'drill --cpu 20 --memory 20 --for 1h'

/** Parts of a line that differ from run to run. */
const alike = new RegExp(
  [
    /(?<=through seed ).*/,
    /12D3KooW\w+/,
    // Either peer may be the nearer, and either may be listed first.
    /(?<=Forwarded to )\w+/,
    /(?<=^│ )(?:two|three)(?= +│ (?:alive|Healthy) )/,
    // The first evidence may be the closed connection, and a stall may look like lost packets.
    /(?<=two may have failed: ).*/,
    /(?<=on probation because )[^;]*/,
    // The page leaves out the advice of an alert.
    /(?<=alert fired: [^.]*\. ).*/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
)

/** The page leaves out dates, and the drills that only this test adds. */
const asShown = (result: CommandResult): CommandResult => ({
  ...result,
  stdout: result.stdout
    .replaceAll(/^\d{4}-\d\d-\d\d /gm, '')
    .replaceAll(/(?<=no longer overloaded: .*) \(fire drill\)/g, ''),
})

const ran: Array<{ readonly block: GuideBlock; readonly result: CommandResult }> = []
let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-mesh-guide-'))
  // `rdb restart --node two` must not find the stopped nodes of other test files.
  vi.stubEnv('XDG_STATE_HOME', join(folder, 'state'))
  const shell = await startAsInReadme(folder, [
    ['drill --end', IDLE],
    ['<checkout>', `'${root}'`],
    ['npx node', `'${process.execPath}'`],
  ])
  for (const name of ['one', 'two']) await shell.run(`rdb ${IDLE} --node ${name}`)
  const [address = 'none'] = /\/tcp\/\d+/.exec((await shell.run('rdb status')).stdout) ?? []
  for (const block of blocks) {
    const script = block.script.replace('/tcp/7400', address)
    const endMs = performance.now() + WAIT_MS
    let result = asShown(await runWithPid(shell, script))
    const isMissing = (): boolean => missingLines(block.shown ?? '', result, alike).length > 0
    while (isMissing() && performance.now() < endMs) {
      await sleep(1_000)
      result = asShown(await shell.run(script))
    }
    ran.push({ block, result })
    // Each later step builds on this one.
    if (result.code !== 0 || isMissing()) break
    for (const [, name] of script.matchAll(/^rdb (?:start .*--name|restart --node) (\w+)/gm))
      await shell.run(`rdb ${IDLE} --node ${name}`)
  }
}, 600_000)

afterAll(async () => {
  // Where a block failed before the one that ends them.
  await killNodesIn(folder)
  await rm(folder, { recursive: true, force: true, maxRetries: 10 })
})

describe(page, () => {
  it('its commands end well, and what it shows comes out', () => {
    for (const { block, result } of ran)
      expect(
        [block.script, result.code, missingLines(block.shown ?? '', result, alike)],
        `${result.stdout}${result.stderr}`,
      ).toEqual([block.script, 0, []])
    expect(ran).toHaveLength(blocks.length)
    expect(blocks.filter(({ shown }) => shown !== null).length).toBeGreaterThan(12)
  })

  it('the lines that it quotes in its text are those of the product', async () => {
    for (const evidence of ['refused', 'silent', 'probe'] as const)
      expect(text).toContain(`| \`${EVIDENCE_REASONS[evidence]}\` |`)
    const [, alone = 'none'] = /the line ends with `([^`]+)`/.exec(text) ?? []
    expect(
      await readFile(join(root, 'src/queries/routing/overload-consequence.ts'), 'utf8'),
    ).toContain(`'${alone}'`)
    const log = await readFile(join(folder, '.reedbase/node.log'), 'utf8')
    expect(log.match(/three left the mesh/)?.[0]).toBeDefined()
  })

  it('its numbers are the defaults', () => {
    const swim = parseMembershipOptions()
    const suspicionS = (swim.suspicionMultiplier * swim.probeIntervalMs) / 1_000
    const { cpuPercent, memoryPercent, leaveMarginPercent, dwellMs, intervalMs } = LOAD_OPTIONS
    expect(swim.probeIntervalMs).toBe(1_000)
    const sentences = [
      `up to ${swim.indirectProbes} other members`,
      `within ${swim.ackTimeoutFloorMs} to ${swim.ackTimeoutMs} ms`,
      `up to ${swim.observers} **observers**`,
      `If ${HIGH_SHARE * 100} % of them`,
      `has ${suspicionS} to ${suspicionS * swim.suspicionMaxMultiplier} s to refute`,
      `from ${cpuPercent.default} % CPU or ${memoryPercent.default} % memory`,
      `${leaveMarginPercent.default} points lower for ${dwellMs.default / 1_000} s`,
      `\`/reedbase/load/1\` every ${intervalMs.default / 1_000} s`,
      `\`/ipfs/ping/1.0.0\` every ${LATENCY_OPTIONS.pingIntervalMs.default / 1_000} s`,
      `a distance of ${parseInt(PING_OPTION_SPECS.latencyThreshold.default)} ms`,
      `missed ${PING_OPTION_SPECS.unhealthyAfterFailures.default} pings`,
      `for ${PROBATION_PERIODS_MIN} to ${PROBATION_BASE_MAX_MS / 1_000} s`,
    ]
    expect(sentences.filter((sentence) => !text.includes(sentence))).toEqual([])
  })
})
