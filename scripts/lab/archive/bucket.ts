/** A real S3 server on loopback: SeaweedFS, whose program `weed` must be on the PATH. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { S3 } from '@aws-sdk/client-s3'
import { until } from '../../../test/support/processes/nodes.ts'
import { LabError } from '../lab-error.ts'

export const BUCKET = 'lab'
export const SECRET = 'throwaway-secret'
const PORTS = { master: 14_901, volume: 14_902, filer: 14_903, s3: 14_904 }

export interface Bucket {
  readonly server: ChildProcess
  readonly client: S3
  stop(): Promise<void>
}

/** Also sets the AWS_* variables, for the processes that start later. */
export async function startBucket(folder: string): Promise<Bucket> {
  if (spawnSync('weed', ['version']).status !== 0)
    throw new LabError('weed is missing; micromamba install -c conda-forge seaweedfs')
  await mkdir(join(folder, 'data'), { recursive: true })
  const credentials = [{ accessKey: 'throwaway', secretKey: SECRET }]
  const identities = [{ name: 'lab', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }]
  await writeFile(join(folder, 's3.json'), JSON.stringify({ identities }))
  const server = spawn(
    'weed',
    [
      ...['-logdir=.', 'server', '-dir=data', '-ip=127.0.0.1', '-ip.bind=127.0.0.1'],
      ...['-master.telemetry=false', '-master.volumeSizeLimitMB=1024', '-volume.max=32'],
      ...['-s3', '-s3.config=s3.json', '-s3.port.iceberg=0'],
      ...Object.entries(PORTS).flatMap(([part, port]) => [
        `-${part}.port=${port}`,
        `-${part}.port.grpc=${port + 10}`,
      ]),
    ],
    { cwd: folder, stdio: 'ignore' },
  )
  const exited = once(server, 'exit')
  process.on('exit', () => server.kill('SIGKILL'))
  for (const name of Object.keys(process.env))
    if (name.startsWith('AWS_')) Reflect.deleteProperty(process.env, name)
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'throwaway',
    AWS_SECRET_ACCESS_KEY: SECRET,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${PORTS.s3}`,
    AWS_EC2_METADATA_DISABLED: 'true',
  })
  const client = new S3({ region: 'us-east-1', forcePathStyle: true })
  await until('the bucket', () => client.createBucket({ Bucket: BUCKET }).catch(() => null))
  const stop = async (): Promise<void> => {
    client.destroy()
    server.kill('SIGKILL')
    await exited
  }
  return { server, client, stop }
}
