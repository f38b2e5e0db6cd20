import { execFileSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { buffersMade, collectBuffersEarly } from '../../../../src/base/process/buffer-collection.ts'

const MIB = 1 << 20

describe('buffersMade', () => {
  it('collects each time so much has come together, once the process has asked for it', () => {
    let collections = 0
    buffersMade(100 * MIB)
    collectBuffersEarly(() => {
      collections++
    })
    for (let i = 0; i < 7; i++) buffersMade(MIB)
    expect(collections).toBe(0)
    buffersMade(MIB)
    expect(collections).toBe(1)
    for (let i = 0; i < 7; i++) buffersMade(MIB)
    expect(collections).toBe(1)
    buffersMade(20 * MIB)
    expect(collections).toBe(2)
  })
})

describe('collection', () => {
  it('frees buffers that nothing refers to', () => {
    // The heap of a test runner may be due for a major collection, which keeps the buffers that are
    // made while it runs. A new process is far from one.
    const module = new URL('../../../../src/base/process/buffer-collection.ts', import.meta.url)
    const script = `
      const collect = (await import('${module.href}')).collection()
      const usedMib = () => process.memoryUsage().arrayBuffers / ${MIB}
      collect('minor')
      const before = usedMib()
      for (let i = 0; i < 12; i++) Buffer.allocUnsafeSlow(${MIB})
      const made = usedMib() - before
      collect('minor')
      console.log(JSON.stringify([made, usedMib() - before]))`
    const flags = ['--no-concurrent-array-buffer-sweeping', '--input-type=module']
    const output = execFileSync(process.execPath, [...flags, '-e', script], { encoding: 'utf8' })
    const [made, left] = JSON.parse(output) as [number, number]
    expect(made).toBeGreaterThan(10)
    expect(left).toBeLessThan(2)
  })

  it('leaves no gc behind, and V8 knows its flags', () => {
    expect((globalThis as { gc?: unknown }).gc).toBeUndefined()
    const known = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' })
    if (process.versions.v8.startsWith('13.6.'))
      expect(known).toContain('--external-memory-accounted-in-global-limit ')
    expect(known).toContain('--expose-gc ')
  })
})
