/** Runs the example programs of the last release, unchanged, against today's `dist`. */
import { spawn } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { recordedPath, recordedText, LAST_RELEASE } from './recordings.ts'

async function run(
  path: string,
): Promise<{ readonly code: number | null; readonly stdout: string; readonly stderr: string }> {
  // Node 22 warns that removing types is experimental.
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', path], {
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 120_000,
    killSignal: 'SIGKILL',
  })
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const code = await new Promise<number | null>((resolve, reject) =>
    child.once('error', reject).once('close', resolve),
  )
  return { code, stdout, stderr }
}

const programs = readdirSync(recordedPath('programs'))

describe(`example programs of ${LAST_RELEASE}`, { timeout: 150_000 }, () => {
  it.concurrent.each(programs)('%s prints what it promises, and ends', async (name) => {
    const text = recordedText(`programs/${name}`)
    const [, promised = ''] = /\n\/\/ Prints:\n((?:\/\/ .*\n)+)$/.exec(text) ?? []
    expect(promised).not.toBe('')
    expect(await run(recordedPath(`programs/${name}`))).toEqual({
      code: 0,
      stdout: promised.replaceAll(/^\/\/ /gm, ''),
      stderr: '',
    })
  })
})
