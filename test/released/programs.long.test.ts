/** Runs the example programs of released versions, unchanged, against today's `dist`. */
import { spawn } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { recordedPath, recordedText, RELEASED_VERSIONS } from './recordings.ts'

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

/** A program that several releases share runs once, under the first of them. */
const programs = RELEASED_VERSIONS.flatMap((version) =>
  readdirSync(recordedPath(version, 'programs')).map((name) => ({
    version,
    name,
    text: recordedText(version, `programs/${name}`),
  })),
).filter(({ text }, at, all) => all.findIndex((other) => other.text === text) === at)

describe('example programs', { timeout: 150_000 }, () => {
  it.concurrent.each(programs)(
    '$name of $version prints what it promises, and ends',
    async ({ version, name, text }) => {
      const [, promised = ''] = /\n\/\/ Prints:\n((?:\/\/ .*\n)+)$/.exec(text) ?? []
      expect(promised).not.toBe('')
      expect(await run(recordedPath(version, `programs/${name}`))).toEqual({
        code: 0,
        stdout: promised.replaceAll(/^\/\/ /gm, ''),
        stderr: '',
      })
    },
  )
})
