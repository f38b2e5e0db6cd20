/** Holds docs/deploy to the options and paths that there are. */
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chown,
  copyFile,
  link,
  mkdir,
  mkdtemp,
  readFile,
  readdir,
  rm,
  stat,
} from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { parseAllDocuments, parse } from 'yaml'
import {
  ALERT_RULE_NAMES,
  ALERT_RULES,
  type AlertRuleName,
} from '../../src/monitoring/alerts/core/rules.ts'
import { readDuration } from '../../src/base/options/core/quantity.ts'
import { parseNodeOptions } from '../../src/node/config/options.ts'
import { OPTION_TABLE } from '../../src/node/config/table.ts'
import { startRdb, until } from '../support/processes/nodes.ts'
import { loadNodeOptions } from '../support/node-options.ts'

const folderOfDeploy = fileURLToPath(new URL('../../docs/deploy/', import.meta.url))
const textOf = (name: string): Promise<string> => readFile(`${folderOfDeploy}${name}`, 'utf8')

/** As `rdb start` reads them. */
function optionsOf(args: readonly string[]) {
  const flags: Record<string, unknown> = {}
  for (const arg of args) {
    const [, flag = '', value = ''] = /^(--[a-z-]+)=(.*)$/.exec(arg) ?? []
    const option = OPTION_TABLE.find((candidate) => candidate.flag === flag)
    if (option === undefined) throw new Error(`${arg} is no option`)
    flags[option.key] =
      option.listMax !== undefined
        ? [...((flags[option.key] as string[] | undefined) ?? []), value]
        : value
  }
  return loadNodeOptions({ flags, env: {}, cwd: '/' })
}

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: {
    readonly clusterIP?: string
    readonly publishNotReadyAddresses?: boolean
    readonly ports?: ReadonlyArray<{ readonly port: number; readonly protocol: string }>
    readonly serviceName?: string
    readonly template?: {
      readonly spec: {
        readonly terminationGracePeriodSeconds: number
        readonly initContainers: ReadonlyArray<{ readonly command: readonly string[] }>
        readonly containers: readonly Container[]
      }
    }
  }
}

interface Container {
  readonly args: readonly string[]
  readonly env: ReadonlyArray<{ readonly name: string }>
  readonly ports: ReadonlyArray<{ readonly containerPort: number; readonly protocol: string }>
  readonly [probe: `${string}Probe`]: {
    readonly httpGet: { readonly path: string; readonly scheme: string }
  }
}

describe('docs/deploy', () => {
  it('the README names every file, and no other', async () => {
    const named = [...(await textOf('README.md')).matchAll(/\]\(([a-zA-Z.@-]+)\)/g)].map(
      ([, name]) => name,
    )
    expect(named.toSorted()).toEqual(
      (await readdir(folderOfDeploy)).filter((name) => name !== 'README.md').toSorted(),
    )
  })

  it('the configuration of the unit is one', async () => {
    const options = parseNodeOptions(parse(await textOf('reedbase.yaml')) as object, '/')
    expect([options.listen, options.databases]).toEqual([{ host: '0.0.0.0', port: 7400 }, []])
    // The database of its comment, too.
    const text = (await textOf('reedbase.yaml')).replaceAll(/^# (?=databases:| {2})/gm, '')
    expect(parseNodeOptions(parse(text) as object, '/').databases).toMatchObject([
      { name: 'users_prod', path: '/srv/users.duckdb', role: 'replica' },
    ])
  })

  it('the unit starts a node with options that there are, and gives it longer to stop than it drains', async () => {
    const unit = await textOf('reedbase-mesh.service')
    const [, start = ''] = /^ExecStart=\S+ start (.*)$/m.exec(unit) ?? []
    const flags = [...start.matchAll(/(--[a-z-]+) (\S+)/g)].map(
      ([, flag, value]) => `${flag ?? ''}=${value ?? ''}`,
    )
    const options = optionsOf(flags)
    // Where reedbase.yaml is read without being named.
    expect(await textOf('README.md')).toContain(`${options.dataDir}/reedbase.yaml`)
    expect(options).toMatchObject({ dataDir: '/var/lib/reedbase-mesh', logFormat: 'json' })
    expect(Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1]) * 1_000).toBeGreaterThan(
      options.drainMs,
    )
  })

  it("an application's nodes share a port, join each other, and have time to drain", async () => {
    const unit = await textOf('reedbase-app@.service')
    const [first, second] = ['1', '2'].map((number) =>
      optionsOf(
        unit
          .replaceAll('%i', number)
          .replace('%H', 'host')
          .replace('-share-port', '$&=true')
          .match(/(?<= )--(?!config)[a-z-]+=\S+/g) ?? [],
      ),
    )
    expect(first?.postgres).toMatchObject({ ...second?.postgres, sharePort: true })
    expect(first?.seeds).toContain(`127.0.0.1:${second?.listen.port}`)
    expect(Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1]) * 1_000).toBeGreaterThan(
      first!.drainMs,
    )
  })

  it('only the nodes without engines weigh more than other services', async () => {
    const weightOf = async (name: string) => (await textOf(name)).match(/^(?:CPUWeight|Slice)=.*/gm)
    expect(await weightOf('reedbase-mesh.service')).toEqual(['CPUWeight=100'])
    expect(await weightOf('reedbase-app@.service')).toEqual(['CPUWeight=400', 'Slice=system.slice'])
  })

  it('the sidecar listens where its application connects', async () => {
    const text = await textOf('sidecar.yaml')
    const filled = text.replace('$(POD_NAME)', 'pod').replace('$(POD_IP)', 'fd00::5')
    const { postgres } = optionsOf(filled.match(/(?<=- )--\S+/g) ?? [])
    expect(parseAllDocuments(text).flatMap(({ errors }) => errors)).toEqual([])
    expect(text).toContain(`{ name: PGHOST, value: ${postgres.socketDir} }`)
  })

  it("the sidecar's probe fails on the socket of a killed node", async () => {
    const folder = await mkdtemp(join(tmpdir(), 'p'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const [, script = ''] = /\[node, -e, "(.*)"\]/.exec(await textOf('sidecar.yaml')) ?? []
    const probe = () =>
      spawnSync(process.execPath, ['-e', script.replace('/run/reedbase', folder)]).status
    const server = createServer().listen(join(folder, 'own'))
    await once(server, 'listening')
    await link(join(folder, 'own'), join(folder, '.s.PGSQL.7432'))
    expect(probe()).toBe(0)
    server.close()
    expect(probe()).toBe(1)
  })

  it('systemd finds nothing wrong with the units but the missing program', async ({ skip }) => {
    skip(spawnSync('systemd-analyze', ['--version']).status !== 0, 'systemd is not installed')
    const { stderr } = await promisify(execFile)('systemd-analyze', [
      'verify',
      `${folderOfDeploy}reedbase-mesh.service`,
      `${folderOfDeploy}reedbase-app@.service`,
    ]).catch((error: unknown) => error as { readonly stderr: string })
    expect(
      stderr
        .split('\n')
        .filter(
          (line) =>
            line.includes('reedbase') && !/Command .* is not executable|No such file/.test(line),
        ),
    ).toEqual([])
  })

  it('the pods find each other by the headless service, and are asked what they answer', async () => {
    const manifests = parseAllDocuments(await textOf('kubernetes.yaml')).map(
      (document) => document.toJS() as Manifest,
    )
    const set = manifests.find(({ kind }) => kind === 'StatefulSet')
    const pod = set?.spec.template?.spec
    const [node] = pod?.containers ?? []
    const env = node?.env.map(({ name }) => name) ?? []
    // As Kubernetes fills them in.
    const args = (node?.args ?? []).map((arg) =>
      arg.replaceAll(/\$\((\w+)\)/g, (_, name: string) => {
        expect(env).toContain(name)
        return '10.1.2.3'
      }),
    )
    expect(args[0]).toBe('start')
    const options = optionsOf(args.slice(1))
    const headless = manifests.find(
      ({ kind, metadata }) => kind === 'Service' && metadata.name === set?.spec.serviceName,
    )
    expect(headless?.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true })
    expect(options.seeds).toEqual([`dns:${headless?.metadata.name}:${options.listen.port}`])
    expect(
      headless?.spec.ports?.map(({ port, protocol }) => `${port}/${protocol}`).toSorted(),
    ).toEqual([`${options.listen.port}/TCP`, `${options.listen.port}/UDP`])
    expect(node?.ports.map(({ containerPort }) => containerPort).toSorted()).toEqual([
      7400, 7400, 7480,
    ])
    expect(options.http).toMatchObject({
      listen: { host: '0.0.0.0', port: 7480 },
      tokenFile: '/run/reedbase/token',
    })
    expect((pod?.terminationGracePeriodSeconds ?? 0) * 1_000).toBeGreaterThan(options.drainMs)
    for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe'] as const)
      expect(node?.[probe]?.httpGet).toMatchObject({
        path: expect.stringMatching(/^\/health\/(live|ready)$/),
        scheme: 'HTTPS',
      })
  })

  it('the image starts a node by variables that there are', async () => {
    const text = await textOf('Containerfile')
    const variables = [...text.matchAll(/(REEDBASE_\w+)=(\S+)/g)].map(
      ([, name = '', value = '']) => [name, value] as const,
    )
    expect(
      loadNodeOptions({ flags: {}, env: Object.fromEntries(variables), cwd: '/' }),
    ).toMatchObject({
      dataDir: '/var/lib/reedbase-mesh',
      logFormat: 'json',
      listen: { host: '0.0.0.0' },
    })
  })
})

describe('the rules for Prometheus', () => {
  interface Rules {
    readonly groups: ReadonlyArray<{
      readonly rules: ReadonlyArray<{
        readonly alert: string
        readonly expr: string
        readonly for?: string
        readonly labels: { readonly severity: string; readonly rule?: AlertRuleName }
      }>
    }>
  }

  it('are those of the node, with the same thresholds, times and severities', async () => {
    const rules = (parse(await textOf('prometheus-rules.yml')) as Rules).groups.flatMap(
      ({ rules: of }) => of,
    )
    expect(rules.flatMap(({ labels: { rule } }) => rule ?? []).toSorted()).toEqual(
      [...ALERT_RULE_NAMES].toSorted(),
    )
    for (const {
      expr,
      labels: { rule, severity },
      for: duration,
    } of rules) {
      if (rule === undefined) continue
      const { above, forMs, severity: own, unit } = ALERT_RULES[rule]
      expect([rule, severity]).toEqual([rule, own])
      // Some rules take over the verdict of the node.
      if (unit === 'state' || expr.includes('reedbase_alert_active')) continue
      expect([rule, readDuration(duration)]).toEqual([rule, forMs])
      expect([rule, Number(/> ([\d.]+)$/.exec(expr)?.[1])]).toEqual([
        rule,
        unit === 'percent' ? above / 100 : above / 1_000,
      ])
    }
  })

  it('judge metrics that there are', async () => {
    const known = await textOf('../METRICS.md')
    const used = [
      ...(await textOf('prometheus-rules.yml')).matchAll(/\breedbase_[a-z0-9_]+\b/g),
    ].map(([name]) => name.replace(/_bucket$/, ''))
    expect(used.filter((name) => !known.includes(`\`${name}\``))).toEqual([])
  })

  it('are sound to promtool', async ({ skip }) => {
    skip(spawnSync('promtool', ['--version']).status !== 0, 'promtool is not installed')
    const { stdout } = await promisify(execFile)('promtool', [
      'check',
      'rules',
      `${folderOfDeploy}prometheus-rules.yml`,
    ])
    expect(stdout).toContain('SUCCESS')
  })
})

describe('a node from these files', () => {
  let folder: string
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-deploy-'))
  })
  afterAll(async () => {
    await rm(folder, { recursive: true, force: true })
  })

  async function startsAndLeaves(args: readonly string[]): Promise<void> {
    const running = startRdb(['start', ...args, '--http-listen=off', '--listen=127.0.0.1:0'])
    await until('the node to listen', () => {
      if (running.child.exitCode !== null)
        throw new Error(running.stdoutSoFar() + running.stderrSoFar())
      return running.stdoutSoFar().includes('listens on')
    })
    running.child.kill('SIGTERM')
    expect((await running.ended).code).toBe(0)
  }

  it('starts as the unit starts it, with its configuration', async () => {
    const dataDir = join(folder, 'unit')
    await mkdir(dataDir, { mode: 0o700 })
    await copyFile(`${folderOfDeploy}reedbase.yaml`, join(dataDir, 'reedbase.yaml'))
    const [, start = ''] =
      /^ExecStart=\S+ start (.*)$/m.exec(await textOf('reedbase-mesh.service')) ?? []
    await startsAndLeaves(start.replace('/var/lib/reedbase-mesh', dataDir).split(' '))
  })

  it("gets private files from the pod's first container, however often that runs", async () => {
    const set = parseAllDocuments(await textOf('kubernetes.yaml'))
      .map((document) => document.toJS() as Manifest)
      .find(({ kind }) => kind === 'StatefulSet')
    const [shell = '', ...args] = set?.spec.template?.spec.initContainers[0]?.command ?? []
    const cwd = await mkdtemp(join(tmpdir(), 'reedbase-pod-'))
    onTestFinished(() => rm(cwd, { recursive: true, force: true }))
    // Root could overwrite a read-only file, and the pod's user cannot.
    const user = process.getuid?.() === 0 ? { uid: 1000, gid: 1000 } : {}
    if (user.uid !== undefined) await chown(cwd, user.uid, user.gid)
    const inPod = (...command: string[]) => promisify(execFile)(shell, command, { cwd, ...user })
    const init = args.map((arg) => arg.replaceAll(/ \/(?=data|secrets|run)/g, ' ./'))
    await inPod(
      '-ec',
      'mkdir -p data secrets run/reedbase; echo first | tee secrets/keyring secrets/token; chmod 440 secrets/*',
    )
    await inPod(...init)
    // A rotation changes the keyring, and fsGroup may open the volume's files to the group.
    await inPod('-ec', 'echo rotated > data/node/keyring; chmod -R g+rw data')
    await inPod(...init)
    const files = ['data/node/keyring', 'run/reedbase/token'].map((path) => join(cwd, path))
    expect(await Promise.all(files.map((path) => readFile(path, 'utf8')))).toEqual([
      'rotated\n',
      'first\n',
    ])
    for (const path of files) expect((await stat(path)).mode & 0o777).toBe(0o600)
  })

  it('starts as a pod starts it, in folders made as its first container makes them', async () => {
    const set = parseAllDocuments(await textOf('kubernetes.yaml'))
      .map((document) => document.toJS() as Manifest)
      .find(({ kind }) => kind === 'StatefulSet')
    const [node] = set?.spec.template?.spec.containers ?? []
    await mkdir(join(folder, 'data/node'), { recursive: true, mode: 0o700 })
    const args = (node?.args ?? [])
      .slice(1)
      .filter((arg) => !arg.startsWith('--http-') && !arg.startsWith('--listen'))
    await startsAndLeaves(
      args.map((arg) =>
        arg
          .replace('$(POD_NAME)', 'pod-0')
          .replace('$(POD_IP)', '127.0.0.1')
          .replace('$(NODE_NAME)', 'host1')
          .replace('=/data/', `=${folder}/data/`)
          .replace('dns:reedbase-mesh:7400', 'dns:localhost:1'),
      ),
    )
  })
})
