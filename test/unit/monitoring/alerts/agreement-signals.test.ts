import { expect, it } from 'vitest'
import { agreementSignals } from '../../../../src/monitoring/alerts/agreement-signals.ts'
import { commandsIn } from '../../../support/advice.ts'

it.each([
  ['up up up', ['null reachability']],
  ['down up down', ['n0 restart', 'n2 restart', 'n1 coordination:recover']],
  ['restored restored restored', ['n0 coordination:recover']],
  ['restored restored up', ['n2 coordination:recover']],
  ['up full down', ['n2 restart']],
  ['down', ['n0 restart', 'null restore']],
])('voters that are %s without a leader need %j', (states, expected) => {
  const voters = states.split(' ').map((state, at) => ({
    ...{ peerId: `id${at}`, name: `n${at}`, isUp: state === 'up', isLeader: false, isLocal: false },
    ...(state === 'restored' && { hasLostLog: true as const }),
    ...(state === 'full' && { problem: 'no room' }),
  }))
  const spareVoters = voters.filter(({ isUp }) => isUp).length - (voters.length + 1) / 2
  const coordination = { group: 'f', term: 1, leader: null, voters, spareVoters }
  const signals = agreementSignals('n0', { etcd: null, coordination, tokenProblem: 'restored' }, [])
  expect(signals.map(({ rule }) => rule)).toEqual(['noLeader', 'leasesRefused'])
  // Tokens cannot be raised without a leader, so the second signal names no command yet.
  const commands = signals.flatMap(({ remedy = 'rdb default' }) => commandsIn(remedy))
  expect(commands.map(({ node, args }) => `${node} ${args[0]}`)).toEqual(expected)
})
