/** Runs command lines of the last release through today's parser. */
import { describe, expect, it } from 'vitest'
import type { ControlExchange } from './control-session.ts'
import { FakeProcess } from './internals.ts'
import { jsonOutput } from './json-output.ts'
import {
  lostFields,
  recordedFlags,
  recordedJson,
  recordedText,
  LAST_RELEASE,
} from './recordings.ts'

/**
 * Commander reports the first unknown option, so an error that names this one accepts all others.
 */
const unknownFlag = '--not-an-option'

describe(`commands of ${LAST_RELEASE}`, () => {
  const flagsOfCommands = recordedFlags()
  const lines = recordedText('command-lines.txt').trim().split('\n')

  it.each(lines)('rdb %s is accepted', async (line) => {
    const { code, stderr } = await new FakeProcess().run(...line.split(' '), unknownFlag)
    expect(stderr).toMatch(
      new RegExp(`^error: [^\n]*${unknownFlag}[^\n]* \\(ERR_OPTION_UNKNOWN\\)\n`),
    )
    expect(code).toBe(2)
  })

  it.each(Object.keys(flagsOfCommands))('%s --help describes the command', async (command) => {
    const { code, stdout } = await new FakeProcess().run(command, '--help')
    expect(stdout).toContain(`Usage: rdb ${command}`)
    expect(code).toBe(0)
  })

  it('start --help-all describes advanced options too', async () => {
    const { code, stdout } = await new FakeProcess().run('start', '--help-all')
    expect(stdout).toContain('--membership-preset')
    expect(code).toBe(0)
  })

  const exchanges = recordedJson<readonly ControlExchange[]>('control.json')
  it.each(Object.entries(recordedJson<Readonly<Record<string, unknown>>>('json-output.json')))(
    'rdb %s --json has every field',
    async (line, output) => {
      expect(lostFields(output, await jsonOutput(line, exchanges))).toEqual([])
    },
  )

  it('are all on a recorded command line, with every flag', () => {
    for (const [command, flags] of Object.entries(flagsOfCommands)) {
      // settings.long.test.ts runs `start`.
      if (command === 'start') continue
      const words = new Set(
        lines
          .map((line) => line.split(' '))
          .filter(([first]) => first === command)
          .flat(),
      )
      expect(
        flags.filter((flag) => !words.has(flag)),
        command,
      ).toEqual([])
    }
  })
})
