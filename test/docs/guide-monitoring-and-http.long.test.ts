/**
 * Runs the pages and sections that need only a running mesh. First the shared settings of
 * administrator.md, at one node; then, with a second node, the others side by side. Ports become
 * free ones.
 */
import { spawnSync } from 'node:child_process'
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callControlOnce } from '../../src/base/control/control-client.ts'
import type { NodeStatusView } from '../../src/node/status-view.ts'
import type { MemberView } from '../../src/mesh/membership/views.ts'
import {
  type GuideBlock,
  guideBlocks,
  GuideShell,
  missingLines,
} from '../support/processes/guide-shell.ts'
import { type CommandResult, TestMesh, until } from '../support/processes/nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const pages = ['administrator', 'monitoring', 'http-api', 'sql'] as const

/** Other tests run the rest of these pages. */
const onlySection: Readonly<Record<string, string>> = {
  administrator: 'Settings for all nodes',
}

/** The beginning of a block, and why it does not run here. */
const notRun: ReadonlyArray<readonly [string, string]> = [
  ...(spawnSync('promtool', ['--version']).error === undefined
    ? []
    : [['curl -s http://127.0.0.1:7480/metrics | promtool', 'promtool is not installed'] as const]),
]
const isRun = ({ script }: GuideBlock): boolean =>
  !notRun.some(([start]) => script.startsWith(start))

const ran: Array<{
  readonly page: string
  readonly block: GuideBlock
  readonly result: CommandResult
}> = []
let mesh: TestMesh
let dataDir: string

async function runPage(page: string, shell: GuideShell): Promise<void> {
  for (const block of (await guideBlocks(`docs/guides/${page}.md`)).filter(isRun))
    if (!(page in onlySection) || block.section === onlySection[page])
      ran.push({ page, block, result: await shell.run(block.script) })
}

beforeAll(async () => {
  mesh = await TestMesh.create()
  dataDir = join(mesh.folder, 'local1')
  await mkdir(dataDir, { mode: 0o700 })
  await cp(join(mesh.folder, 'key', 'keyring'), join(dataDir, 'keyring'))
  await mkdir(join(mesh.folder, 'users'))
  await writeFile(join(mesh.folder, 'users', 'users.csv'), 'id,name\n1,Ada\n2,Grace\n')
  const alone = await GuideShell.create({ folder: mesh.folder, dataDir })
  const started = await alone.run(
    `rdb db:register users_prod ./users
    rdb start --background --name local1 --listen 127.0.0.1:0 --http-listen 127.0.0.1:0`,
  )
  if (started.code !== 0) throw new Error(`local1 did not start: ${started.stderr}`)
  await runPage('administrator', alone)
  // The load of this machine is nothing to show.
  await callControlOnce(
    { dataDir },
    { method: 'drill-start', cpuPercent: 12, memoryPercent: 40, forMs: 3_600_000 },
  )
  const status = await until('HTTP of local1', async () => {
    const view = (await callControlOnce({ dataDir }, { method: 'status' })) as NodeStatusView
    return view.http === null ? null : view
  })
  const second = await mesh.start('local2', {
    seeds: [status.listen.tcpMultiaddrs[0] ?? ''],
    databaseArgs: ['--db', `users_prod=${join(mesh.folder, 'users')},threads=1`],
  })
  await second.ready()
  await until('local1 to measure local2', async () =>
    ((await callControlOnce({ dataDir }, { method: 'members' })) as MemberView[]).some(
      ({ state, latency }) => state === 'alive' && latency !== null,
    ),
  )
  const shell = await GuideShell.create({
    folder: mesh.folder,
    dataDir,
    replacements: [['http://127.0.0.1:7480', status.http ?? '']],
  })
  // These pages change nothing that the others see.
  await Promise.all(
    pages.filter((name) => name !== 'administrator').map((page) => runPage(page, shell)),
  )
})

afterAll(async () => {
  const pid = await readFile(join(dataDir, 'node.json'), 'utf8').then(
    (text) => (JSON.parse(text) as { pid: number }).pid,
    () => null,
  )
  if (pid !== null) process.kill(pid, 'SIGKILL')
  await mesh.stop()
})

describe.each(pages)('docs/guides/%s.md', (page) => {
  const own = (): typeof ran => ran.filter((entry) => entry.page === page)

  it('its commands end well', () => {
    expect(own().length).toBeGreaterThan(0)
    for (const {
      block,
      result: { code, stdout, stderr },
    } of own())
      expect([block.script, code], `${stdout}${stderr}`).toEqual([block.script, 0])
  })

  it('what it shows comes out', () => {
    for (const { block, result } of own())
      expect(
        [block.script, missingLines(block.shown ?? '', result)],
        `${result.stdout}${result.stderr}`,
      ).toEqual([block.script, []])
  })
})
