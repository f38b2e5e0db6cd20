import { expect, it } from 'vitest'
import { parseNodeOptions } from '../../../../../src/node/config/options.ts'
import { loadNodeOptions } from '../../../../support/node-options.ts'

const [a, b] = [
  '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo',
  '12D3KooW9pchwyKaZTaN9n1FNfrLA2fAacdAidUWYoeD19gqtJ7N',
]

it('reads who may do what from flags and from the configuration file', () => {
  const flags = { 'peers.writes': `${a},${b}`, 'peers.keys': 'none' }
  const expected = {
    queries: 'all',
    writes: [a, b],
    keys: 'none',
    settings: 'all',
    copies: 'all',
    messages: 'all',
  }
  expect(loadNodeOptions({ flags, env: {}, cwd: '/' }).peers).toEqual(expected)
  expect(parseNodeOptions({ peers: { writes: [a, b], keys: 'none' } }, '/').peers).toEqual(expected)
})

it('reads who may send which messages', () => {
  const rules = { 'jobs.*': [a, b], news: 'all', '*': 'none' }
  const text = `jobs.*=${a},${b};news=all;*=none`
  const read = (messages: unknown) => parseNodeOptions({ peers: { messages } }, '/').peers.messages
  expect(read(rules)).toEqual(rules)
  expect(read([a])).toEqual([a])
  const flags = { 'peers.messages': text }
  expect(loadNodeOptions({ flags, env: {}, cwd: '/' }).peers.messages).toEqual(rules)
  for (const wrong of [{}, { 'jobs.*': 'some' }, { 'a b': 'all' }, 'jobs=', '=all', 'jobs=all;'])
    expect(() => read(wrong)).toThrow('or these by type, such as "jobs.*=none;news=all"')
})

it.each([['db1'], [[]], [`${a},`], ['']])('refuses %j, because it takes PeerIds only', (writes) => {
  expect(() => parseNodeOptions({ peers: { writes } }, '/')).toThrow('it takes all, none, or')
})
