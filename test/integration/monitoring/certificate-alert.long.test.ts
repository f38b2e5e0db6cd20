import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { until } from '../../support/processes/nodes.ts'
import { CERTIFICATE_KEY, EXPIRED_CERTIFICATE } from '../servers/loopback-certificate.ts'

it('warns of an expired certificate that only PostgreSQL clients get', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-certificate-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const [tlsCert, tlsKey] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  await writeFile(tlsCert, EXPIRED_CERTIFICATE)
  await writeFile(tlsKey, CERTIFICATE_KEY, { mode: 0o600 })
  const node = await createNode({
    dataDir: join(folder, 'data'),
    listen: '127.0.0.1:0',
    postgres: { listen: 'auto', tlsCert, tlsKey },
  })
  onTestFinished(() => node.stop('the test ends'))

  const find = () => node.status().alerts?.find(({ rule }) => rule === 'certificate')
  await until('the alert', () => find() !== undefined)
  expect(find()?.summary).toContain(tlsCert)
})
