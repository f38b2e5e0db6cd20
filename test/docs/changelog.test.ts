/** Each version in CHANGELOG.md has a date, and each entry stands under Added, Changed or Fixed. */
import { readFile } from 'node:fs/promises'
import { describe, expect, it } from 'vitest'

const KINDS = ['Added', 'Changed', 'Fixed']
const changelog = await readFile(new URL('../../CHANGELOG.md', import.meta.url), 'utf8')
const versions = changelog
  .split(/^## /m)
  .slice(1)
  .map((text) => ({ heading: text.slice(0, text.indexOf('\n')), text }))

describe('CHANGELOG.md', () => {
  it('gives each released version its date and build, newest first', () => {
    const released = versions.filter(
      ({ heading }, index) => index > 0 || !heading.endsWith(' (not yet released)'),
    )
    const dates = released.map(
      ({ heading }) => /^[\d.]+ \((\d{4}-\d\d-\d\d)\), build `[\da-f]+`$/.exec(heading)?.[1] ?? '',
    )
    expect(dates.length).toBeGreaterThan(6)
    expect(dates).not.toContain('')
    expect(dates).toEqual(dates.toSorted().toReversed())
  })

  it.each(versions)('sorts the entries of $heading by kind', ({ text }) => {
    const [introduction, ...sections] = text.split(/^### /m)
    const kinds = sections.map((section) => section.slice(0, section.indexOf('\n')))
    expect(introduction).not.toMatch(/^- /m)
    expect(kinds).toEqual(KINDS.filter((kind) => kinds.includes(kind)))
  })
})
