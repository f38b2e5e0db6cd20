/** Prometheus' rules for names: https://prometheus.io/docs/practices/naming/ */
import { describe, expect, it } from 'vitest'
import type { MetricDefinition } from '../../../src/base/metrics/definition.ts'
import { METRIC_GROUPS } from '../../../src/node/metrics.ts'

const all = Object.values(METRIC_GROUPS).flat()
const suffixes: Partial<Record<MetricDefinition['unit'], string>> = {
  seconds: '_seconds',
  'Unix time': '_seconds',
  bytes: '_bytes',
  'bytes per second': '_bytes_per_second',
  ratio: '_ratio',
}
const namesOf = (definitions: readonly MetricDefinition[]): string[] =>
  definitions.map(({ name }) => name)

describe('the metrics of a node', () => {
  it('have unique lower-case names with one prefix', () => {
    expect(new Set(namesOf(all)).size).toBe(all.length)
    expect(
      namesOf(all).filter((name) => !/^reedbase_[a-z0-9]+(?:_[a-z0-9]+)*$/.test(name)),
    ).toEqual([])
  })

  it('end in their unit, and counters in _total', () => {
    expect(
      namesOf(all.filter(({ name, type }) => name.endsWith('_total') !== (type === 'counter'))),
    ).toEqual([])
    expect(
      namesOf(
        all.filter(({ name, unit }) => !name.replace(/_total$/, '').endsWith(suffixes[unit] ?? '')),
      ),
    ).toEqual([])
    expect(
      namesOf(
        all.filter(
          ({ name, unit }) =>
            suffixes[unit] === undefined && /_(?:seconds|bytes|ratio)(?:_total)?$/.test(name),
        ),
      ),
    ).toEqual([])
    expect(namesOf(all.filter(({ name }) => /_(?:count|sum|bucket)$/.test(name)))).toEqual([])
  })
})
