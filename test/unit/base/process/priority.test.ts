import { expect, it } from 'vitest'
import { ownsAutogroup } from '../../../../src/base/process/autogroup.ts'
import { deploymentOf } from '../../../../src/base/process/deployment.ts'
import { nextNice, priorityPlanOf } from '../../../../src/base/process/priority.ts'
import { fixtureFolder } from '../../../support/fixture-folder.ts'

it.each([1, 4])('a node that never rests leaves its share to %i busy processes', (others) => {
  let [nice, sum] = [-10, 0]
  for (let second = 0; second < 100; second++) {
    const weight = 1.25 ** -nice
    const share = weight / (weight + others)
    nice = nextNice(nice, share)
    sum += share
  }
  expect(sum / 100).toBeGreaterThan(0.55)
  expect(sum / 100).toBeLessThan(0.7)
})

it.each([
  [{ mayRaise: true }, 'raised', false, null],
  [{ mayRaise: true, ownsSession: true }, 'raised', true, null],
  [{}, 'forbidden', false, 2],
  [{ ownsSession: true }, 'forbidden', false, 5],
  [{ ownsContainer: true }, 'forbidden', false, 5],
  [{ startNice: -5, ownsSession: true }, 'unchanged', false, 0],
  [{ startNice: 10 }, 'unchanged', false, null],
])('plans the priorities for %o', (given, state, raisesSession, engineNice) => {
  const usual = { startNice: 0, mayRaise: false, ownsSession: false, ownsContainer: false }
  expect(priorityPlanOf({ ...usual, ...given })).toEqual({ state, raisesSession, engineNice })
})

it.each([
  ['a session of its own', {}, true],
  ['a dead engine in the session', { 'proc/9/stat': '9 (node) Z 7 7 7' }, true],
  ['a service without the CPU controller', { 'proc/self/cgroup': '0::/a/b' }, true],
  ["a shell's session", { 'proc/self/stat': '7 (node) R 3 7 3' }, false],
  ['another program in the session', { 'proc/9/stat': '9 (a b) S 7 7 7' }, false],
  ['no autogroup', { 'proc/sys/kernel/sched_autogroup_enabled': '0\n' }, false],
  ['a lowered session', { 'proc/self/autogroup': '/autogroup-4 nice 9\n' }, false],
  ['a control group of version 1', { 'proc/self/cgroup': '1:cpu,cpuacct:/a' }, false],
  ['a slice with a weight', { 'proc/self/cgroup': '0::/a/b', 'sys/a/cpu.weight': '100' }, false],
])('knows whether the autogroup is its own: %s', (_, files, isOwn) => {
  const folder = fixtureFolder({
    'proc/sys/kernel/sched_autogroup_enabled': '1\n',
    'proc/self/autogroup': '/autogroup-4 nice 0\n',
    'proc/self/cgroup': '1:cpu:/',
    'proc/self/stat': '7 (node) R 1 7 7',
    'proc/7/stat': '7 (node) R 1 7 7',
    'proc/3/stat': '3 (sh) S 1 3 3',
    ...files,
  })
  expect(ownsAutogroup({ procRoot: `${folder}/proc`, cgroupRoot: `${folder}/sys` }, 7)).toBe(isOwn)
})

it.each([
  [{ KUBERNETES_SERVICE_HOST: 'api' }, '/.dockerenv', 'kubernetes'],
  [{}, '/.dockerenv', 'container'],
  [{ NOTIFY_SOCKET: '/run/notify' }, '/run/.containerenv', 'container'],
  [{ SYSTEMD_EXEC_PID: '7' }, '', 'systemd'],
  [{ NOTIFY_SOCKET: '/run/notify' }, '', 'systemd'],
  [{ SYSTEMD_EXEC_PID: '3' }, '', 'login'],
])('finds the deployment from %o and the file "%s"', (env, file, deployment) => {
  expect(deploymentOf({ env, pid: 7 }, (path) => path === file)).toBe(deployment)
})
