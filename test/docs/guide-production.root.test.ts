/** Runs docs/guides/production.md: each block on the hosts that its first line names. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { addressOf } from '../../scripts/lab/addresses.ts'
import { LabNetwork } from '../../scripts/lab/network.ts'
import { createFolder, removeFolder } from '../../scripts/lab/ownership.ts'
import { withLabAddresses } from '../../scripts/lab/programs.ts'
import { guideBlocks, type GuideShell } from '../support/processes/guide-shell.ts'
import { hasLabHosts } from '../support/processes/lab-hosts.ts'
import { bootRootHost } from '../support/processes/root-host.ts'
import { expectOnlyWarnings, OF_A_KILLED_NODE } from '../support/expected-warnings.ts'

expectOnlyWarnings(...OF_A_KILLED_NODE, /^the data folder was restored/)

const page = 'docs/guides/production.md'
const hosts = [0, 1, 2]
// guide-archive.long.test.ts runs that section.
const blocks = (await guideBlocks(page)).filter(({ section }) => section !== 'Undo a mistake')
const SETUP = 'Eight commands to failover'
const FAILOVER = 'Try the failover'
const PATIENCE = { timeout: 90_000, interval: 500 }

it(`${page} needs at most eight plain commands between the installation and a failover`, () => {
  const sections = [...new Set(blocks.map(({ section }) => section))]
  expect(sections.slice(0, 3)).toEqual(['Install', SETUP, FAILOVER])
  const commands = blocks
    .filter(({ section }) => section === SETUP)
    .flatMap(({ script }) => script.trim().split('\n').slice(1))
  expect(commands.length).toBeLessThanOrEqual(8)
  // No line chains commands or writes a file.
  for (const command of commands) expect(command).toMatch(/^rdb(?: [\w:.-]+| <\w+ invitation>)+$/)
})

describe.skipIf(!hasLabHosts(`tests of ${page}`))(page, () => {
  let network: LabNetwork
  let folder: string
  let shells: GuideShell[]
  /** All that the commands have printed. */
  let printed = ''
  /** Each script has a new shell, whereas the reader keeps one. */
  let alias = ''

  beforeAll(async () => {
    network = new LabNetwork(hosts.length)
    network.addDockerBridges()
    folder = createFolder()
    shells = await Promise.all(hosts.map((host) => bootRootHost(network, host, folder)))
  })
  afterAll(() => {
    network.remove()
    removeFolder(folder)
  })

  async function run(host: number, script: string): Promise<string> {
    const shell = shells[host] as GuideShell
    const { code, stdout, stderr } = await shell.run(`shopt -s expand_aliases\n${alias}\n${script}`)
    expect(code, `${addressOf(host)}: ${script}\n${stdout}${stderr}`).toBe(0)
    alias = /^alias .*/m.exec(script)?.[0] ?? alias
    printed += stdout
    return stdout
  }

  /** Fills in what the reader copies from earlier output. */
  function filled(script: string): string {
    const [first = '', second = ''] = printed.match(/invite-\S+/g) ?? []
    return withLabAddresses(script)
      .replace('<first invitation>', first)
      .replace('<second invitation>', second)
      .replace('<process>', /^db1 .*\(process (\d+)/m.exec(printed)?.[1] ?? '')
  }

  /** Repeats only `rdb members` and a final `rdb db:nodes`, whose output the reader waits for. */
  async function runBlock(host: number, script: string): Promise<string> {
    if (script.endsWith('\nrdb members\n'))
      await vi.waitFor(
        async () => expect(await run(host, script)).toMatch(/db1 .*failed/),
        PATIENCE,
      )
    const [commands = '', check] = script.split(/^(?=rdb db:nodes \w+\n(?![^]))/m)
    const output = await run(host, commands)
    if (check === undefined) return output
    return await vi.waitFor(async () => {
      const copies = await run(host, check)
      expect(copies.match(/│ following /g), copies).toHaveLength(2)
      expect(copies).toMatch(/^db\d would take over now/m)
      return copies
    }, PATIENCE)
  }

  async function expectInEachCopy(database: string, items: string): Promise<void> {
    const sql = 'SELECT item FROM orders ORDER BY id'
    const query = `rdb db:query ${database} '${sql}' --route local-only --format csv`
    for (const host of hosts)
      await vi.waitFor(async () => expect(await run(host, query)).toBe(`item\n${items}`), PATIENCE)
  }

  const checksAfter: Record<string, () => Promise<void>> = {
    [SETUP]: async () => {
      const members = await run(2, 'rdb members')
      for (const host of hosts)
        expect(members).toMatch(new RegExp(`db${host + 1} .*alive.* ${addressOf(host)}:7400 `))
    },
    [FAILOVER]: async () => {
      expect(await run(0, 'rdb db:nodes shop')).toMatch(/db[23] \(primary\)/)
      await expectInEachCopy('shop', 'tea\nmilk\n')
    },
    Monitor: async () => {
      expect(printed).toMatch(/^reedbase_members\{.*"alive".*\} 3$/m)
      const login = `psql -w "host=${addressOf(1)} port=7432 dbname=shop user=app" -c 'SELECT 1'`
      expect(await run(0, `! PGPASSWORD=wrong ${login} 2>&1`)).toContain('password')
      const scrape = `curl -fsS --cacert secrets/tls.crt https://${addressOf(1)}:7480/metrics`
      expect(await run(0, `! ${scrape} 2>&1`)).toContain('401')
    },
    Restore: async () => {
      await expectInEachCopy('shop', '')
      await run(1, `rdb db:query restored "INSERT INTO orders VALUES (4, 'salt')"`)
      await expectInEachCopy('restored', 'tea\nmilk\nrice\nsalt\n')
    },
  }

  it('keeps every row through a failover, the move to a service, and a restore', async () => {
    const anyNode = (text: string): string => text.replaceAll(/\bdb\d\b/g, 'db')
    for (const section of Object.keys(checksAfter))
      expect(blocks.map((block) => block.section)).toContain(section)
    for (const [index, { section, script, shown }] of blocks.entries()) {
      const place = /^# on (.*)/.exec(withLabAddresses(script))?.[1]
      const named = hosts.filter((host) => place === 'each host' || place === addressOf(host))
      expect(named, script).not.toEqual([])
      for (const host of named) {
        const output = await runBlock(host, filled(script))
        if (shown !== null) expect(anyNode(output)).toContain(anyNode(shown))
      }
      if (blocks[index + 1]?.section !== section) await checksAfter[section]?.()
    }
  }, 600_000)
})
