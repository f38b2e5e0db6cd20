import { expect, it } from 'vitest'
import { loadNodeConfiguration } from '../../../src/node/config/options.ts'
import { warnOfRetiredOptions } from '../../../src/node/config/retired-options.ts'
import { createRecordingLog } from '../../support/log.ts'

function warningsFor(yaml: string): string[] {
  const log = createRecordingLog()
  const configuration = loadNodeConfiguration({ flags: {}, env: {}, cwd: import.meta.dirname })
  warnOfRetiredOptions(configuration.ownWithText(yaml).given, log)
  return log.lines
}

it('warns of an option without effect, even at its default, but only if it is set', () => {
  expect(warningsFor('routing: { choice: { slowSharePerSecond: 0.2 } }')).toEqual([
    'warn The option routing.choice.slowSharePerSecond has no effect: the estimate now decides for each read whether it leaves a slow copy. Remove the option.',
  ])
  expect(warningsFor('routing: { choice: { slowRatio: 4 } }')).toEqual([])
})
