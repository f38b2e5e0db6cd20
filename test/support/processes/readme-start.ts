/** The README's commands that start the nodes `one` and `two`, on which several guides build. */
import { realpath } from 'node:fs/promises'
import { runningNodes } from '../../../src/base/local/running-nodes.ts'
import { guideBlocks, GuideShell } from './guide-shell.ts'
import type { CommandResult } from './nodes.ts'

/** A test takes free ports, and a busy machine must not make a peer seem far away. */
const TEST_FLAGS = '--listen 127.0.0.1:0 --http-listen off --latency-threshold 1m'

/** Returns a shell in the folder, after the README's two nodes have started there. */
export async function startAsInReadme(
  folder: string,
  replacements: ReadonlyArray<readonly [string, string]> = [],
): Promise<GuideShell> {
  const shell = await GuideShell.create({
    folder,
    replacements: [['--background', `--background ${TEST_FLAGS}`], ...replacements],
  })
  const start = (await guideBlocks('README.md')).find(({ script }) => script.includes('--join'))
  if (start === undefined) throw new Error('the README joins no node')
  const { code, stderr } = await shell.run(start.script)
  if (code !== 0) throw new Error(`the README's nodes did not start: ${stderr}`)
  return shell
}

/** Runs a script in which `<PID of NAME>` stands for the PID of that node. */
export async function runWithPid(shell: GuideShell, script: string): Promise<CommandResult> {
  const [placeholder, name] = /<PID of (\w+)>/.exec(script) ?? []
  if (placeholder === undefined) return await shell.run(script)
  const node = (await runningNodes()).find(({ runtime }) => runtime.name === name)
  if (node === undefined) throw new Error(`no node ${name} runs`)
  return await shell.run(script.replace(placeholder, String(node.runtime.pid)))
}

/** Kills the nodes that this test file has started in the folder. */
export async function killNodesIn(folder: string): Promise<void> {
  const inside = `${await realpath(folder)}/`
  for (const { dataDir, runtime } of await runningNodes())
    if (dataDir.startsWith(inside)) process.kill(runtime.pid, 'SIGKILL')
}
