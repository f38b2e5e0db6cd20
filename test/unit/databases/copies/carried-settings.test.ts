import { expect, it } from 'vitest'
import { CarriedSettings } from '../../../../src/databases/copies/carried-settings.ts'
import { customNamesIn } from '../../../../src/engines/postgres/defaults/custom-names.ts'
import { VirtualClock } from '../../../support/clock.ts'

function withReplica() {
  const clock = new VirtualClock()
  const replica = { follows: true, told: [] as string[] }
  const carry = (names: readonly string[]) => {
    replica.told.push(names.join())
    return Promise.resolve(replica.follows)
  }
  const settings = new CarriedSettings({ replicas: () => new Map([['b', { carry }]]), clock })
  return { settings, replica, clock }
}

it('tells a replica each name once, and all again after its node has changed', async () => {
  const { settings, replica } = withReplica()
  for (const name of ['app.a', 'app.a', 'app.b']) expect(await settings.carries([name])).toBe(true)
  settings.forget('b')
  expect([settings.version, await settings.carries(['app.a'])]).toEqual([1, true])
  expect(replica.told).toEqual(['app.a', 'app.a,app.b', 'app.a,app.b'])
})

it('says no while a replica does not follow, and notices when it does', async () => {
  const { settings, replica, clock } = withReplica()
  await clock.pass(1)
  replica.follows = false
  expect([await settings.carries(['app.a']), await settings.carries(['app.a'])]).toEqual([
    false,
    false,
  ])
  replica.follows = true
  await clock.pass(2_000)
  await settings.carries(['app.a'])
  expect([settings.version, await settings.carries(['app.a']), replica.told.length]).toEqual([
    1,
    true,
    2,
  ])
})

it('says no to more names than a question takes', async () => {
  expect(await withReplica().settings.carries([`app.${'a'.repeat(3_000)}`])).toBe(false)
})

it.each([
  ["current_setting('App.Vat')", ['app.vat']],
  ["EXECUTE 'SELECT current_setting(''app.vat''::text, true)'", ['app.vat']],
  ["current_setting('timezone') || current_setting('reedbase.route')", []],
  ["current_setting('app.' || key)", ['']],
  ['current_setting(key)', ['']],
  ['(key).current_setting', ['']],
  [`pg_catalog."current_setting" ( 'app.vat' )`, ['app.vat']],
])('finds the custom settings in %s', (code, names) => {
  expect(customNamesIn(code)).toEqual(names)
})
