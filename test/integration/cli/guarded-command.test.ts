import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { startGuarded } from '../../../src/cli/commands/coordination/guarded-command.ts'
import { hasEnded } from '../../support/processes/has-ended.ts'
import { until } from '../../support/processes/nodes.ts'

const module = new URL('../../../src/cli/commands/coordination/guarded-command.ts', import.meta.url)

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-guarded-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

/** A process that ignores SIGTERM and notes its id once it does. It ends with the folder. */
const stubborn = (): string =>
  `sh -c 'trap "" TERM; echo $$ >${join(folder, 'pid')}; while [ -d ${folder} ]; do sleep 0.05; done'`

async function stubbornPid(): Promise<number> {
  return await until('the process to start', async () =>
    Number(await readFile(join(folder, 'pid'), 'utf8').catch(() => '')),
  )
}

describe.skipIf(process.platform === 'win32')('a guarded command', () => {
  it('has ended only when the processes that it started have, after a signal', async () => {
    const command = await startGuarded(['sh', '-c', `${stubborn()}; exit 1`], process.env)
    const pid = await stubbornPid()
    let isOver = false
    const exited = command.exited.finally(() => {
      isOver = true
    })
    command.kill('SIGTERM')
    // The outer shell ends at once.
    await new Promise((resolve) => setTimeout(resolve, 200))
    expect([isOver, await hasEnded(pid)]).toEqual([false, false])
    command.kill('SIGKILL')
    expect(await exited).toBe(143)
  })

  it('ends in time although its parent is suspended', async () => {
    const script = `
      const { startGuarded } = await import(${JSON.stringify(module.href)})
      const command = await startGuarded(['sh', '-c', ${JSON.stringify(stubborn())}], process.env)
      command.killAfter(60_000)
      process.stdin.once('data', () => {
        command.killAfter(500)
        process.kill(process.pid, 'SIGSTOP')
      })`
    const parent = spawn(process.execPath, ['--input-type=module', '-e', script])
    try {
      const pid = await stubbornPid()
      expect(await hasEnded(pid)).toBe(false)
      parent.stdin.write('suspend')
      expect(await until('the command to end', () => hasEnded(pid))).toBe(true)
    } finally {
      parent.kill('SIGKILL')
    }
  })

  it('ends in time although its parent is suspended in the turn that starts it', async () => {
    const script = `
      const { startGuarded } = await import(${JSON.stringify(module.href)})
      void startGuarded(['sh', '-c', ${JSON.stringify(stubborn())}], process.env, () => 2_000)
      process.kill(process.pid, 'SIGSTOP')`
    const parent = spawn(process.execPath, ['--input-type=module', '-e', script])
    try {
      const pid = await stubbornPid()
      expect(await until('the command to end', () => hasEnded(pid))).toBe(true)
    } finally {
      parent.kill('SIGKILL')
    }
  })

  it('does not run when its parent is killed before the guard knows of it', async () => {
    const script = `
      const { startGuarded } = await import(${JSON.stringify(module.href)})
      await startGuarded(['echo', 'ran'], process.env, () => process.kill(process.pid, 'SIGKILL'))`
    const parent = spawn(process.execPath, ['--input-type=module', '-e', script])
    // The output ends when all processes that share it have ended.
    const [output, [, signal]] = await Promise.all([text(parent.stdout), once(parent, 'exit')])
    expect([output, signal]).toEqual(['', 'SIGKILL'])
  })

  it('does not run when its time has passed during the start', async () => {
    const times = [60_000, -1]
    const mark = join(folder, 'ran')
    const command = await startGuarded(['touch', mark], process.env, () => times.shift() ?? -1)
    expect(await command.exited).toBe(137)
    expect(existsSync(mark)).toBe(false)
  })

  it('gets its words and variables unchanged, and no further open file', async () => {
    const words = ['a b', '', '$HOME', '*', '"', '-n', 'a\nb']
    const note = 'printf "%s|" "$@" "$line" >"$0"; true 2>/dev/null <&3 || exit 7'
    const seen = join(folder, 'seen')
    const command = await startGuarded(['sh', '-c', note, seen, ...words], {
      ...process.env,
      line: 'mine',
    })
    expect(await command.exited).toBe(7)
    expect(await readFile(seen, 'utf8')).toBe([...words, 'mine', ''].join('|'))
  })

  it.each(['no-such-program', './no-such-program', '/', '/etc/passwd', ''])(
    'is refused when %j is no program',
    async (program) => {
      await expect(startGuarded([program], process.env)).rejects.toMatchObject({
        code: 'ERR_OPTION_INVALID',
      })
    },
  )

  it('goes on when its time is prolonged', async () => {
    const command = await startGuarded(['sh', '-c', 'sleep 0.6; exit 7'], process.env)
    command.killAfter(300)
    command.killAfter(60_000)
    expect(await command.exited).toBe(7)
  })

  it('may leave processes behind when it ends by itself', async () => {
    const command = await startGuarded(['sh', '-c', `${stubborn()} & exit 7`], process.env)
    expect(await command.exited).toBe(7)
    expect(await hasEnded(await stubbornPid())).toBe(false)
  })
})
