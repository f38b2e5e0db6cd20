/** Holds docs/PROTOCOL.md to the code. */
import { glob, readFile } from 'node:fs/promises'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { withConstants } from '../../scripts/generate/docs/constant-tables.ts'

const read = (path: string): Promise<string> =>
  readFile(fileURLToPath(new URL(`../../${path}`, import.meta.url)), 'utf8')

const page = await read('docs/PROTOCOL.md')

describe('docs/PROTOCOL.md', () => {
  it('has the constants of the code (npm run generate -- docs)', async () => {
    expect(page).toBe(await withConstants(page))
  })

  it.each([
    'src/mesh/membership/wire/membership.proto',
    'src/mesh/messages/wire/messages.proto',
    'src/query-protocol/wire/query.proto',
  ])('names every message that %s sends', async (path) => {
    const proto = await read(path)
    const sent = [...proto.matchAll(/^message (\w+)/gm)].map(([, message]) => message ?? '')
    expect(sent.length).toBeGreaterThan(5)
    expect(sent.filter((message) => !page.includes(`\`${message}\``))).toEqual([])
  })

  it('names every reason for which a datagram is dropped', async () => {
    const ports = await read('src/mesh/transport/datagrams.ts')
    const union = /type DatagramDrop =(.*?)\n\n/s.exec(ports)?.[1] ?? ''
    const reasons = [...union.matchAll(/'([a-z-]+)'/g)].map(([, reason]) => reason ?? '')
    expect(reasons.length).toBeGreaterThan(5)
    expect(reasons.filter((reason) => !page.includes(`\`${reason}\``))).toEqual([])
  })

  it('names every protocol that a node speaks', async () => {
    const spoken = await Promise.all(
      [
        'src/mesh/transport/direct/direct-streams.ts',
        'src/mesh/transport/libp2p/connections/connections.ts',
        'src/mesh/transport/libp2p/handshake/invitations.ts',
        'src/mesh/transport/libp2p/handshake/stranger.ts',
        'src/base/control/wire.ts',
        'src/mesh/messages/wire/codec.ts',
        'src/query-protocol/wire/types.ts',
        'src/query-protocol/types.ts',
      ].map(read),
    )
    const names = new Set(spoken.join('\n').match(/\/reedbase\/[a-z]+\/[\d.]+/g))
    expect(names.size).toBeGreaterThan(3)
    expect([...names].filter((name) => !page.includes(`\`${name}\``))).toEqual([])
  })

  describe('enumerations', () => {
    const rows = new Map(
      [...page.matchAll(/^\| `(\w+)` +\| `(\w+\.\w+)` +\| (\d.*?) +\|$/gm)].map(
        ([, file = '', field = '', values = '']) => [`${file} ${field}`, values],
      ),
    )

    it('are all listed', async () => {
      const enumerated =
        /uint32 (kind|state|cause|evidence|verdict|form|format|encoding|access|priority|decision|compression|transactionStep) =/g
      const fields: string[] = []
      for await (const path of glob('src/**/*.proto', { cwd: new URL('../..', import.meta.url) }))
        for (const [body, name = ''] of (await read(path)).matchAll(/^message (\w+).*?^}/gms))
          for (const [, field = ''] of body.matchAll(enumerated))
            fields.push(`${basename(path, '.proto')} ${name}.${field}`)
      expect([...rows.keys()].toSorted()).toEqual(fields.toSorted())
    })

    it.each([
      ['query Request.access', 'query-protocol/wire/messages', 'accesses'],
      ['query Request.priority', 'query-protocol/wire/messages', 'priorities'],
      ['query Candidate.verdict', 'query-protocol/wire/routes', 'verdicts'],
      ['query Route.decision', 'query-protocol/wire/routes', 'decisions'],
      ['query Response.format', 'query-protocol/results/encoded-result', 'RESULT_FORMATS'],
      ['membership Update.kind', 'mesh/membership/wire/codec', 'updateKinds'],
      ['membership Update.evidence', 'mesh/membership/wire/codec', 'evidences'],
      ['membership Report.verdict', 'mesh/membership/wire/codec', 'verdicts'],
      ['membership Probe.kind', 'mesh/membership/wire/codec', 'probeKinds'],
      ['membership SyncRequest.kind', 'mesh/membership/wire/sync', 'requestKinds'],
      ['messages Message.kind', 'mesh/messages/wire/codec', 'kinds'],
      ['coordination Message.kind', 'coordination/wire/consensus', 'messageKinds'],
      ['coordination Answer.kind', 'coordination/wire/frames', 'answerKinds'],
      ['coordination Reply.kind', 'coordination/wire/frames', 'replyKinds'],
      ['coordination ClaimState.kind', 'coordination/wire/frames', 'stateKinds'],
    ])('%s has the numbers of the code', async (field, file, constant) => {
      const [, items = ''] =
        new RegExp(`const ${constant}\\b[^=]*= [[{]([^\\]}]*)`).exec(
          await read(`src/${file}.ts`),
        ) ?? []
      const values = [...items.matchAll(/([a-z-]+)'?(?:: (\d+))?/g)].flatMap(
        ([, name = '', number], index) => (name === 'null' ? [] : `${number ?? index} ${name}`),
      )
      expect(rows.get(field)).toBe(values.join(', '))
    })
  })
})
