/**
 * Hosts that need no root. Each boot has new namespaces for network, processes, mounts and the host
 * name, inside one user namespace that also holds the bridge. Only its folder outlasts a boot.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { macOf } from '../addresses.ts'
import { LabError } from '../lab-error.ts'
import { runCommand } from '../ownership.ts'

const COMMAND_MS_MAX = 300_000
/** Drops the capabilities that the user namespace gives. */
const AS_USER = ['unshare', '--map-user=1000', '--map-group=1000']

export interface CommandResult {
  readonly isOk: boolean
  readonly stdout: string
  readonly stderr: string
}

/** Starts a shell in a session of its own. It reads from a pipe, and so ends with the lab. */
async function startShell(
  wrapper: readonly string[],
  env?: NodeJS.ProcessEnv,
): Promise<ChildProcess> {
  const [program = '', ...args] = wrapper
  const shell = spawn(program, [...args, 'bash', '-c', 'echo; exec bash 2> /dev/null'], {
    stdio: ['pipe', 'pipe', 'inherit'],
    detached: true,
    env,
  })
  await Promise.race([once(shell.stdout, 'data'), once(shell, 'exit')])
  if (shell.exitCode !== null) throw new LabError('this machine does not allow user namespaces')
  return shell
}

export class Bridge {
  readonly #shell: ChildProcess

  private constructor(shell: ChildProcess) {
    this.#shell = shell
    this.ip('link add br0 type bridge', 'link set br0 up')
  }

  static async create(): Promise<Bridge> {
    return new Bridge(await startShell(['unshare', '--map-root-user', '--net']))
  }

  /** The prefix of a command that runs in the namespaces of the bridge. */
  get inside(): string[] {
    return ['nsenter', '-t', `${this.#shell.pid}`, '-U', '-n', '--preserve-credentials']
  }

  ip(...lines: readonly string[]): void {
    runCommand([...this.inside, 'ip', '-batch', '-'], `${lines.join('\n')}\n`)
  }

  remove(): void {
    this.#shell.kill('SIGKILL')
  }
}

export class Host {
  readonly index: number
  readonly folder: string
  /** The disk: the user's home, with the data folder. */
  readonly home: string
  address: string
  readonly #bridge: Bridge
  #init: ChildProcess | null = null

  constructor(bridge: Bridge, index: number, folder: string, address: string) {
    this.#bridge = bridge
    this.index = index
    this.folder = folder
    this.home = join(folder, 'home')
    this.address = address
  }

  /** Boots without an address. */
  async powerOn(): Promise<void> {
    const { folder, index } = this
    rmSync(join(folder, 'run'), { recursive: true, force: true })
    for (const name of ['run', 'home'])
      mkdirSync(join(folder, name), { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'run/boot'), randomUUID())
    const spaces = ['unshare', '--net', '--uts', '--pid', '--mount-proc', '--kill-child']
    this.#init = await startShell([...this.#bridge.inside, ...spaces], this.#env)
    this.#bridge.ip(
      `link add v${index} type veth peer name eth0 address ${macOf(index)} netns ${this.#init.pid}`,
      `link set v${index} master br0 up`,
    )
    this.#asRoot(`hostname machine${index} && ip link set lo up`)
    this.#asRoot('mount --bind "$XDG_RUNTIME_DIR/boot" /proc/sys/kernel/random/boot_id')
  }

  /** Gives the host its address, in place of any other. */
  connect(): void {
    this.#asRoot(`ip -4 addr flush dev eth0 && ip addr add ${this.address}/24 dev eth0`)
    this.#asRoot('ip link set eth0 up')
  }

  /** Removes the link first, so that no peer sees a connection close. */
  async powerOff(): Promise<void> {
    const init = this.#init
    if (init === null) return
    this.#bridge.ip(`link del v${this.index}`)
    init.stdin?.end()
    this.#init = null
    await once(init, 'exit')
  }

  /** Starts a command line in the background. All such jobs share one session, and so its CPU. */
  launch(line: string): void {
    const quoted = `'${line.replaceAll("'", "'\\''")}'`
    const job = `cd; ${AS_USER.join(' ')} bash -c ${quoted} < /dev/null >> ../console.log 2>&1 &`
    this.#init?.stdin?.write(`${job}\n`)
  }

  /** Runs a command line as the user, in the home folder. */
  attempt(line: string): Promise<CommandResult> {
    const args = [...this.#namespaces, ...AS_USER, 'sh', '-c', `cd && ${line}`]
    return new Promise((resolve) => {
      const options = { env: this.#env, timeout: COMMAND_MS_MAX }
      execFile('nsenter', args, options, (error, stdout, stderr) => {
        const entry = `${new Date().toISOString()} $ ${line}\n${stdout}${stderr}`
        appendFileSync(join(this.folder, 'commands.log'), entry)
        resolve({ isOk: error === null, stdout, stderr })
      })
    })
  }

  /** Returns the output. @throws LabError if the command fails */
  async run(line: string): Promise<string> {
    const { isOk, stdout, stderr } = await this.attempt(line)
    if (!isOk) throw new LabError(`${line} failed on host ${this.index}: ${stderr}${stdout}`)
    return stdout
  }

  #asRoot(line: string): void {
    const runtime = `XDG_RUNTIME_DIR=${join(this.folder, 'run')}`
    runCommand(['nsenter', ...this.#namespaces, 'env', runtime, 'sh', '-c', line])
  }

  get #namespaces(): string[] {
    const pid = this.#init?.pid
    const shell = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim()
    return ['-t', shell, '-U', '-n', '-u', '-p', '-m', '--preserve-credentials']
  }

  get #env(): NodeJS.ProcessEnv {
    const { folder, home } = this
    return {
      HOME: home,
      XDG_RUNTIME_DIR: join(folder, 'run'),
      TMPDIR: folder,
      PATH: `${folder}/global/bin:${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin`,
    }
  }
}
