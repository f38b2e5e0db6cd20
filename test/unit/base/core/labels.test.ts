import { describe, expect, it } from 'vitest'
import {
  hasLabels,
  labelsFault,
  labelTexts,
  readLabel,
  readWantedLabel,
} from '../../../../src/base/core/labels.ts'

describe('a label', () => {
  it.each([
    ['gpu=a100', ['gpu', 'a100']],
    ['gpu:a100', ['gpu', 'a100']],
    ['gpu', ['gpu', '']],
    ['gpu=', ['gpu', '']],
  ])('is read from %s', (text, label) => {
    expect(readLabel(text)).toEqual(label)
  })

  it.each(['', '=a100', '1gpu=x', 'gpu=a=b', 'gpu=a b', 'gpu=a\n', '__proto__=x', 'a,b=c'])(
    'is not read from %j',
    (text) => {
      expect(readLabel(text)).toBeNull()
    },
  )

  it('is given once', () => {
    expect(
      labelsFault([
        ['gpu', 'a'],
        ['gpu', 'b'],
      ]),
    ).toBe('a label is given twice')
  })

  it('is written as it was given, in the order of the keys', () => {
    expect(labelTexts({ ssd: '', gpu: 'a100' })).toEqual(['gpu=a100', 'ssd'])
  })
})

describe('a wanted label', () => {
  const labels = { gpu: 'a100', ssd: '' }
  const isFound = (text: string): boolean => {
    const wanted = readWantedLabel(text)
    return wanted !== null && hasLabels([wanted], labels)
  }

  it('is found by key, or by key and value', () => {
    expect(['gpu', 'gpu=a100', 'gpu:a100', 'ssd', 'ssd='].every(isFound)).toBe(true)
  })

  it('is not found with another value, nor by the name of a method', () => {
    expect(['gpu=h100', 'gpu=', 'cpu', 'toString', 'constructor'].some(isFound)).toBe(false)
  })
})
