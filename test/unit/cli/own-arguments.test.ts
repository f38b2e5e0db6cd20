import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { FakeProcess } from './fake-context.ts'

describe('the command of rdb lease:run', () => {
  it.each([
    [['node', '--version'], 'node --version'],
    [['--wait', '0s', 'node', '--wait', '--no-color', '-V'], 'node --wait --no-color -V'],
    [['--wait=0s', '--', 'node', '--help'], 'node --help'],
    [['ssh', 'db2', '--', 'ls', '--all'], 'ssh db2 -- ls --all'],
    [['psql', '-c', '-- monthly report'], 'psql -c -- monthly report'],
    [['--', 'psql', '-c', '-- monthly report'], 'psql -c -- monthly report'],
  ])('%j gets all its options', async (words, purpose) => {
    const process = new FakeProcess({
      control: () => {
        throw new MeshError('ERR_LEASE_BUSY', 'the lease x is not free')
      },
    })
    expect(await process.run('lease:run', 'x', ...words)).toMatchObject({ code: 3 })
    expect(process.requests).toMatchObject([{ method: 'lease-hold', name: 'x', purpose }])
  })

  it.each([
    ['lease:run', '--', 'echo', 'hi'],
    ['lease', 'run', '--wait', '0s', '--', 'echo', 'hi'],
  ])('does not use its first word as the name of the lease: %s %s %s %s', async (...args) => {
    const process = new FakeProcess()
    const { code, stderr } = await process.run(...args)
    expect([code, process.requests]).toEqual([2, []])
    expect(stderr).toContain("missing required argument 'name'")
    expect(stderr).toContain('Usage: rdb lease:run [options] <name> <command...>')
  })

  it('comes after the options of rdb', async () => {
    const { code, stderr } = await new FakeProcess().run('lease:run', 'x', '--version', 'node')
    expect([code, stderr]).toEqual([2, expect.stringContaining("unknown option '--version'")])
  })
})
