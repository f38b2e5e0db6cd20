import { describe, expect, it } from 'vitest'
import { greet } from '../../../../../src/servers/postgres/relay/greetings.ts'
import { StatementAccess } from '../../../../../src/servers/postgres/relay/statement-access.ts'
import { ToldSettings } from '../../../../../src/servers/postgres/relay/reported-settings.ts'

function open() {
  const statements = new StatementAccess(() => Promise.resolve('read'))
  /** `reported`: by the connection that the login gets; null while all are in use. */
  const login = async (
    reported: Readonly<Record<string, string>> | Error | null,
    settings: Readonly<Record<string, string>> = {},
  ) => {
    const told = new ToldSettings()
    const waiting = Promise.withResolvers<void>()
    const needs = {
      login: { user: 'ann', database: 'sales', settings: new Map(Object.entries(settings)) },
      rights: null,
    }
    const greeting = await greet(needs, statements, {
      told,
      connect: async () => {
        if (reported instanceof Error) throw reported
        if (reported === null) await waiting.promise
        else told.attach(new Map(Object.entries(reported)))
      },
      giveUp: () => waiting.reject(new Error('cancelled')),
    })
    return { told, greeting }
  }
  return { login }
}

describe('a login while all connections are in use', () => {
  it('gets what the server has reported before, with its own settings', async () => {
    const { login } = open()
    await login({ TimeZone: 'UTC', application_name: 'one' }, { application_name: 'one' })
    const { greeting, told } = await login(null, {
      timezone: 'asia/tokyo',
      application_name: 'two',
    })
    expect(greeting).toEqual({ TimeZone: 'asia/tokyo', application_name: 'two' })
    // The first connection corrects it.
    told.attach(new Map([...Object.entries({ ...greeting, TimeZone: 'Asia/Tokyo' })]))
    expect(told.takeReports()).toEqual([['TimeZone', 'Asia/Tokyo']])
    // Nothing of what other clients have set.
    expect((await login(null)).greeting).toEqual({ TimeZone: 'UTC', application_name: '' })
  })

  it('still tells why there is no connection', async () => {
    const { login } = open()
    await login({ TimeZone: 'UTC' })
    await expect(login(new Error('no server'))).rejects.toThrow('no server')
  })
})
