/**
 * A host of the lab on which a guide's commands run as root. Its accounts, /etc, /usr/local and
 * /var exist only in its own mount namespace. It ends with the lab's network.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { addressOf } from '../../../scripts/lab/addresses.ts'
import type { LabNetwork } from '../../../scripts/lab/network.ts'
import { GuideShell } from './guide-shell.ts'
import { watchLogsIn } from './warnings.ts'

const checkout = fileURLToPath(new URL('../../..', import.meta.url))

/** Mounts Node and the checkout first, because later mounts may hide their paths. */
const BOOT = `
mkdir system && mount -t tmpfs tmpfs system && cd system
mkdir -p etc work top checkout local/bin && touch local/bin/node
mount --bind -o ro "$1" local/bin/node
# The top layer lets other users enter a checkout that only its owner may.
mount -t overlay overlay -o "lowerdir=top:$2" checkout
mount --rbind local /usr/local
mount -t overlay overlay -o lowerdir=/etc,upperdir=etc,workdir=work /etc
mkdir -p /etc/systemd/system
mount -t tmpfs -o mode=755 tmpfs /var
mount -t tmpfs tmpfs /tmp
echo
read -r never`

/** The hosts have no registry, no SSH server and no systemd. */
const REPLACED_PROGRAMS = {
  npm: `
[ "$*" = 'install -g --prefix /usr/local ./reedbase-mesh-*.tgz' ]
package=/usr/local/lib/node_modules/reedbase-mesh
mkdir -p $package
mount --bind ~/system/checkout $package
ln -s $package/bin/rdb.js /usr/local/bin/rdb`,
  scp: 'cp "$1" "$2" ~/../"$(echo "$3" | tr : /)"',
  systemctl: `
setting() { sed -n "s/^$1=//p" /etc/systemd/system/reedbase-mesh.service; }
case "$*" in
  'enable --now reedbase-mesh')
    rm -f /tmp/notified
    user=$(setting User)
    umask "$(setting UMask)"
    setsid setpriv --reuid "$user" --regid "$(setting Group)" --init-groups --no-new-privs \\
      --reset-env env -C / NOTIFY_SOCKET=/tmp/notified $(setting ExecStart) >> ~/journal 2>&1 &
    echo $! > ~/service.pid
    until grep -qs READY=1 /tmp/notified; do
      kill -0 $! && [ $SECONDS -lt "$(setting TimeoutStartSec)" ] || { tail ~/journal; exit 1; }
      sleep 0.1
    done;;
  'stop reedbase-mesh')
    pid=$(cat ~/service.pid)
    kill "$pid"
    while [ -e "/proc/$pid/exe" ]; do
      [ $SECONDS -lt "$(setting TimeoutStopSec)" ]
      sleep 0.1
    done;;
  *) exit 2;;
esac`,
  'systemd-notify': 'echo "$@" >> "$NOTIFY_SOCKET"',
}

/** Root's home is a subfolder of `folder`, named by the address of the host. */
export async function bootRootHost(
  network: LabNetwork,
  host: number,
  folder: string,
): Promise<GuideShell> {
  const home = join(folder, addressOf(host))
  await mkdir(home)
  const boot = ['unshare', '--mount', 'sh', '-ec', BOOT, 'boot', process.execPath, checkout]
  const [program = '', ...args] = network.on(host, boot)
  const init = spawn(program, args, { cwd: home, stdio: ['pipe', 'pipe', 'inherit'] })
  const isUp = await Promise.race([
    once(init.stdout, 'data').then(() => true),
    once(init, 'exit').then(() => false),
  ])
  if (!isUp) throw new Error(`the file systems of host ${host} could not be mounted`)
  for (const [name, script] of Object.entries(REPLACED_PROGRAMS))
    await writeFile(`/proc/${init.pid}/root/usr/local/bin/${name}`, `#!/bin/bash -e\n${script}\n`, {
      mode: 0o755,
    })
  watchLogsIn(`/proc/${init.pid}/root/var/lib`)
  // As after a login, the runtime folder is root's own.
  const login = [
    `HOME=${home}`,
    `XDG_RUNTIME_DIR=${home}`,
    'PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  ]
  const enter = ['nsenter', '-t', `${init.pid}`, '--mount', '--net']
  return await GuideShell.create({
    folder: home,
    prefix: [...enter, 'env', '-i', '-C', home, ...login],
  })
}
