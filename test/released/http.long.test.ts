/**
 * Asks a node of today on every HTTP route of the last release, and checks each answer against the
 * description of that release.
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { createNode, type OperatedNode } from '../../src/index.ts'
import { until } from '../support/processes/nodes.ts'
import { recordedJson, recordedText, LAST_RELEASE } from './recordings.ts'

const query = {
  database: 'numbers',
  sql: 'SELECT n FROM primes WHERE prime > ?',
  parameters: [2],
  priority: 'high',
  route: { localOnly: true },
  session: 's1',
  // The first query also waits for the start of the engine.
  timeoutMs: 50_000,
  explain: true,
}
/** Beside the path, what a route needs to answer something. */
const parameters: Readonly<Record<string, string>> = {
  '/api/v1/nodes': '?database=numbers',
  '/api/v1/latency': '?database=numbers&hours=2',
  '/api/v1/routes': '?limit=10',
  '/api/v1/slow-queries': '?database=numbers&order=slowest&limit=10',
  '/api/v1/history': '?metric=cpu&points=100',
  '/replica': '?database=numbers',
}
const bodies: Readonly<Record<string, object>> = {
  '/api/v1/query': query,
  '/api/v1/explain': { database: 'numbers', sql: 'SELECT 1' },
  '/api/v1/session': { token: 'none is needed' },
}

let folder: string
const nodes: OperatedNode[] = []
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-released-http-'))
  await mkdir(join(folder, 'numbers'))
  await writeFile(join(folder, 'numbers/primes.csv'), 'n,prime\n1,2\n2,3\n3,5\n')
  const start = async (name: string, seeds: readonly string[]): Promise<OperatedNode> => {
    const node = await createNode({
      name,
      seeds,
      dataDir: join(folder, name),
      listen: '127.0.0.1:0',
      http: { listen: '127.0.0.1:0' },
      databases: { numbers: join(folder, 'numbers') },
    })
    nodes.push(node)
    return node
  }
  const near = await start('near', [])
  await start('far', near.tcpMultiaddrs.slice(0, 1))
  await until('the peer to be measured', () =>
    near.members.list().some(({ local, latency }) => !local && latency !== null),
  )
})
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop('the test is over')))
  await rm(folder, { recursive: true, force: true })
})

/** Later versions may add fields. */
function withFurtherFields(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(withFurtherFields)
  if (typeof schema !== 'object' || schema === null) return schema
  return Object.fromEntries(
    Object.entries(schema)
      .filter(([key, value]) => key !== 'additionalProperties' || value !== false)
      .map(([key, value]) => [key, withFurtherFields(value)]),
  )
}

interface ResponseDescription {
  readonly $ref?: string
  readonly content?: Readonly<Record<string, { readonly schema?: object }>>
}

interface Description {
  readonly paths: Readonly<
    Record<string, Readonly<Record<string, { readonly responses: Responses }>>>
  >
  readonly components: { readonly responses: Responses }
}

type Responses = Readonly<Record<string, ResponseDescription>>

const at = (path: string): URL => new URL(path, nodes[0]?.http ?? '')

async function ask(method: string, path: string): Promise<Response> {
  const [asset = ''] = /\/assets\/[\w.-]+/.exec(await (await fetch(at('/'))).text()) ?? []
  const url = at(
    path.replace('{database}', 'numbers').replace('/assets/{file}', asset) +
      (parameters[path] ?? ''),
  )
  const accept = 'application/json, */*;q=0.1'
  if (method !== 'post')
    return await fetch(url, { method: method.toUpperCase(), headers: { accept } })
  return await fetch(url, {
    method: 'POST',
    headers: { accept, 'content-type': 'application/json' },
    body: JSON.stringify(bodies[path]),
  })
}

describe(`HTTP of ${LAST_RELEASE}`, () => {
  const { paths, components } = withFurtherFields(
    parse(recordedText('openapi.yaml')),
  ) as Description
  const ajv = new Ajv2020({ strict: false, allErrors: true, validateFormats: false })
  const routes = Object.entries(
    recordedJson<Readonly<Record<string, readonly string[]>>>('routes.json'),
  ).flatMap(([path, methods]) => methods.map((method) => [method, path] as const))

  it.each(routes)('%s %s is answered as described', async (method, path) => {
    const response = await ask(method, path)
    const text = await response.text()
    // The node has replicas only.
    expect(response.status, text).toBe(path.startsWith('/primary') ? 503 : 200)
    const described = paths[path]?.[method]?.responses[response.status]
    const reference = described?.$ref?.split('/').at(-1)
    const { content = {} } =
      (reference === undefined ? described : components.responses[reference]) ?? {}
    const [type = ''] = (response.headers.get('content-type') ?? '').split(';')
    const schema = (content[type] ?? content['*/*'])?.schema
    expect(schema, `${type} is described`).toBeDefined()
    if (type !== 'application/json') return
    const validate = ajv.compile({ ...schema, components })
    validate(JSON.parse(text))
    expect(validate.errors ?? []).toEqual([])
  })

  it('GET /metrics has every metric, with its labels', async () => {
    const lines = (await (await fetch(at('/metrics'))).text()).split('\n')
    const metrics =
      recordedJson<
        Readonly<Record<string, { readonly type: string; readonly labels: readonly string[] }>>
      >('metrics.json')
    for (const [name, { type, labels }] of Object.entries(metrics)) {
      expect(lines).toContain(`# TYPE ${name} ${type}`)
      for (const line of lines.filter((sample) => sample.startsWith(`${name}{`))) {
        expect(
          [...line.matchAll(/(\w+)="/g)].map(([, label]) => label),
          line,
        ).toEqual(expect.arrayContaining([...labels]))
      }
    }
  })
})
