import { expect, it } from 'vitest'
import {
  exceptionsText,
  silentText,
  summaryText,
} from '../../../../../../../src/monitoring/dashboard/page/views/pages/settings-texts.ts'
import { simulatedSettings } from '../../../../../../support/browser/simulated-settings.ts'

const nodes = Array.from({ length: 12 }, (_, index) => `db${index + 1}`)

it('names the nodes where a setting does not apply, once for each reason', () => {
  const view = simulatedSettings(6, nodes)
  const textOf = (key: string): string =>
    exceptionsText(view.settings.find((setting) => setting.key === key) ?? { exceptions: [] })
  expect(textOf('cpuThreshold')).toBe('db1, db2: the option cpuThreshold wins')
  expect(textOf('databases.crm')).toBe(
    'db3: /srv/crm does not exist. Create the folder, or give this node a path of its own.',
  )
  expect(textOf('alerts.rules.cpu')).toBe('')
  expect(summaryText(view)).toBe('6 settings, version 16 · 1 cannot be applied everywhere')
  const exceptions = nodes.map((node) => ({
    peerId: node,
    node,
    kind: 'behind' as const,
    reason: 'has not heard of the change yet',
    nextStep: null,
  }))
  expect(exceptionsText({ exceptions })).toBe(
    'db1, db2, db3, db4, db5, db6, db7, db8 and 4 more: has not heard of the change yet',
  )
})

it('names the members that gave no answer', () => {
  const silent = { peerId: '', version: null }
  const view = {
    node: 'db1',
    version: 3,
    isConfirmed: true,
    settings: [],
    members: [
      { ...silent, name: 'db2', isUp: false, problem: null },
      { ...silent, name: 'db3', isUp: true, problem: 'runs an older version' },
      { ...silent, name: 'db4', isUp: true, version: 3, problem: null },
      { ...silent, name: 'db5', isUp: false, problem: null },
    ],
  }
  expect(silentText(view)).toBe(
    'db2, db5: down; catches up after its return\ndb3: runs an older version',
  )
})
