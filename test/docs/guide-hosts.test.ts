/** Runs docs/guides/hosts.md: each block on the host that its first line names. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { addressOf } from '../../scripts/lab/addresses.ts'
import { LabNetwork } from '../../scripts/lab/network.ts'
import { createFolder, removeFolder } from '../../scripts/lab/ownership.ts'
import { withLabAddresses } from '../../scripts/lab/programs.ts'
import { guideBlocks, GuideShell } from '../support/processes/guide-shell.ts'
import { hasLabHosts } from '../support/processes/lab-hosts.ts'

const page = 'docs/guides/hosts.md'
const hosts = [0, 1, 2]

describe.skipIf(!hasLabHosts(`tests of ${page}`))(page, () => {
  let network: LabNetwork
  let folder: string

  beforeAll(() => {
    network = new LabNetwork(hosts.length)
    network.addDockerBridges()
    folder = createFolder()
  })
  afterAll(() => {
    network.remove()
    removeFolder(folder)
  })

  async function run(host: number, script: string): Promise<string> {
    const home = join(folder, addressOf(host))
    await mkdir(home, { recursive: true })
    const shell = await GuideShell.create({ folder: home, prefix: network.on(host, []) })
    // The hosts share a file system, where each has a folder named by its address.
    const scp = '#!/bin/sh\nexec cp "$1" "../$(echo "$2" | tr : /)" "$3"\n'
    await writeFile(join(home, 'bin/scp'), scp, { mode: 0o755 })
    const { code, stdout, stderr } = await shell.run(script)
    expect(code, `${script}${stdout}${stderr}`).toBe(0)
    return stdout
  }

  it('its commands form a mesh that shows the addresses of the hosts', async () => {
    let output = ''
    for (const block of await guideBlocks(page)) {
      const [invitation = ''] = /invite-\S+/.exec(output) ?? []
      const script = withLabAddresses(block.script).replace('<invitation>', invitation)
      const host = hosts.findIndex((one) => script.startsWith(`# on ${addressOf(one)}\n`))
      output = await run(host, script)
    }
    expect(output).toContain('amount\n120\n')
    for (const host of hosts)
      expect(output).toMatch(new RegExp(`db${host + 1} .*alive.* ${addressOf(host)}:7400 `))
  }, 120_000)
})
