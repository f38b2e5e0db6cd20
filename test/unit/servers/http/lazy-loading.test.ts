import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'

/** Returns the packages that a module imports statically, directly or through other modules. */
async function packagesOf(
  path: string,
  seen = new Set<string>(),
  packages = new Set<string>(),
): Promise<Set<string>> {
  if (seen.has(path)) return packages
  seen.add(path)
  for (const [, what = '', from = ''] of (await readFile(path, 'utf8')).matchAll(
    /^(?:import|export) ([^'\n]*(?:\n[^'\n]*)*?from )?'([^']+)'/gm,
  )) {
    if (what.startsWith('type ')) continue
    if (from.startsWith('.')) await packagesOf(join(dirname(path), from), seen, packages)
    else packages.add(from)
  }
  return packages
}

it('a node without HTTP loads none of its libraries', async () => {
  const packages = await packagesOf('src/node/start-operated-node.ts')
  expect(packages).toContain('libp2p')
  expect([...packages].filter((name) => /^(?:fastify|csv-stringify|zod)/.test(name))).toEqual([])
  expect(await packagesOf('src/servers/http/http-server.ts')).toContain('fastify')
})

it('a node loads parsers for YAML and CSV, and all of systeminformation, only when needed', async () => {
  for (const path of [
    'src/cli/commands/node/start.ts',
    'src/node/config/options.ts',
    'src/node/start-operated-node.ts',
    'src/monitoring/history/recording/start-recording.ts',
    'src/node/metrics.ts',
  ]) {
    const packages = await packagesOf(path)
    expect([
      path,
      [...packages].filter((name) => /^(?:yaml|csv-parse|systeminformation)/.test(name)),
    ]).toEqual([path, []])
  }
})
