import { describe, expect, expectTypeOf, it } from 'vitest'
import { flag, nameOf, nullable, within } from '../../../../src/base/control/fields.ts'
import {
  type ArgumentsOf,
  type CallName,
  controlHandler,
  method,
  type ResultOf,
  type StreamName,
} from '../../../../src/base/control/methods.ts'

interface Deps {
  readonly greeting: string
}

const table = {
  ping: method({}, () => Promise.resolve('pong' as const)),
  greet: method(
    { name: nameOf('guest', 3), times: nullable(within(1, 2, 'the times')), loud: flag },
    ({ greeting }: Deps, request) => ({ greeting, request }),
  ),
  count: method({}, async function* () {
    yield await Promise.resolve(1)
  }),
}
type Table = typeof table

const handler = controlHandler(table, { greeting: 'hello' })
const { signal } = new AbortController()

describe('a table of control methods', () => {
  it('passes the dependencies and only the declared fields to the handler', () => {
    expect(handler({ method: 'greet', name: 'ann', loud: 'yes', more: 1 }, signal)).toStrictEqual({
      greeting: 'hello',
      request: { name: 'ann', times: null, loud: false },
    })
  })

  it.each([
    [{ times: 3 }, 'no guest is named'],
    [{ name: 'anna' }, 'the name of a guest has at most 3 characters'],
    [{ name: 'ann', times: 3 }, 'the times must be from 1 to 2'],
  ])('refuses the first invalid field of %j', (fields, message) => {
    expect(() => handler({ method: 'greet', ...fields }, signal)).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID', message }),
    )
  })

  it.each(['__proto__', 'constructor', 'toString', ['ping'], undefined])(
    'does not know the method %j',
    (name) => {
      expect(() => handler({ method: name }, signal)).toThrow(
        expect.objectContaining({ code: 'ERR_PROTOCOL' }),
      )
    },
  )

  it('gives the types of requests and results', () => {
    expectTypeOf<CallName<Table>>().toEqualTypeOf<'ping' | 'greet'>()
    expectTypeOf<StreamName<Table>>().toEqualTypeOf<'count'>()
    expectTypeOf<ResultOf<Table['ping']>>().toEqualTypeOf<'pong'>()
    expectTypeOf<ResultOf<Table['count']>>().toEqualTypeOf<number>()
    expectTypeOf<ArgumentsOf<Table['ping']>>().toEqualTypeOf<[]>()
    expectTypeOf<ArgumentsOf<Table['greet']>[0]['times']>().toEqualTypeOf<number | null>()
  })
})
