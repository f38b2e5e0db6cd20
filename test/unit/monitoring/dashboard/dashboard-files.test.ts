import { readdir, readFile } from 'node:fs/promises'
import { describe, expect, it } from 'vitest'
import { dashboardFiles } from '../../../../src/monitoring/dashboard/dashboard-files.ts'

describe('the files of the dashboard', () => {
  it('include all libraries, with content types', async () => {
    const files = await dashboardFiles()
    expect(files.get('/')?.contentType).toBe('text/html; charset=utf-8')
    expect([...files.keys()]).toEqual(
      expect.arrayContaining([
        '/assets/styles/base.css',
        '/assets/icon.svg',
        '/assets/vendor/uplot.css',
        '/assets/vendor/d3-timer.js',
      ]),
    )
    const page = files.get('/')?.body.toString() ?? ''
    expect(page).not.toMatch(/https?:|<style|style=|<script(?! type="module" src=)| on\w+=/)
    for (const [, path = ''] of page.matchAll(/(?:href|src)="(\/assets\/vendor\/[^"]+)"/g))
      expect(files.has(path), path).toBe(true)
  })

  it('have one style sheet, for which the first paint waits', async () => {
    const files = await dashboardFiles()
    const page = files.get('/')?.body.toString() ?? ''
    expect([...page.matchAll(/rel="stylesheet" href="([^"]+)"/g)].map(([, path]) => path)).toEqual([
      '/assets/page.css',
    ])
    const styles = files.get('/assets/page.css')?.body.toString() ?? ''
    for (const path of ['vendor/uplot.css', 'styles/base.css', 'styles/layout.css'])
      expect(styles).toContain(files.get(`/assets/${path}`)?.body.toString())
  })

  it('import only served paths', async () => {
    const files = await dashboardFiles()
    for (const [path, { contentType, body }] of files) {
      if (!contentType.startsWith('text/javascript')) continue
      for (const [, name = ''] of body
        .toString()
        .matchAll(/^(?:import|export)\b[^'"]*from\s*['"]([^'"]+)['"]/gm))
        expect(files.has(new URL(name, `http://node${path}`).pathname), `${name} of ${path}`).toBe(
          true,
        )
    }
  })

  it('import only types from outside the page, because nothing else is served', async () => {
    const page = new URL('../../../../src/monitoring/dashboard/page/', import.meta.url)
    const names = (await readdir(page, { recursive: true })).filter((name) => name.endsWith('.ts'))
    expect(names).toContain('app.ts')
    for (const name of names) {
      const file = new URL(name, page)
      const source = await readFile(file, 'utf8')
      const imports = source.matchAll(/^(?:import|export) (?!type )[^']*?from '(\.[^']+)'/gm)
      for (const [, path = ''] of imports)
        expect(new URL(path, file).href, `${path} in ${name}`).toContain(page.href)
    }
  })
})
