// Preloaded by .ci/like-macos into each Node process. Node itself needs /proc on Linux, and
// libraries choose their native part by the platform, so this misleads only the project's own code.
const fs = process.getBuiltinModule('node:fs')
const { basename, dirname } = process.getBuiltinModule('node:path')
const { getCallSites } = process.getBuiltinModule('node:util')
const { existsSync, readdirSync } = fs

const LINUX_ONLY = /^\/(proc|sys|dev\/(full|shm))(\/|$)/
const READS = ['access', 'exists', 'lstat', 'open', 'readdir', 'readFile', 'readlink', 'stat']
const WRITES = ['mkdir', 'writeFile']
/** Listing a larger folder for each new file would take too long. */
const FOLDER_BYTES_MAX = 4096

/** Whether the caller of the calling function is the project's own code. */
function isOwnCaller() {
  const [, , caller] = getCallSites(3)
  return !/^node:|node_modules|systeminformation/.test(caller?.scriptName ?? 'node:')
}

function refuseOddName(path) {
  const [folder, name] = [dirname(String(path)), basename(String(path))]
  if (!existsSync(folder) || fs.statSync(folder).size > FOLDER_BYTES_MAX) return
  const fold = (text) => text.normalize().toLowerCase()
  const hasTwin = readdirSync(folder).some((other) => other !== name && fold(other) === fold(name))
  if (hasTwin || (Buffer.isBuffer(path) && name.includes('\ufffd')))
    throw new Error(`macOS could not create ${path}`)
}

for (const [functions, suffix] of [
  [fs, 'Sync'],
  [fs.promises, ''],
])
  for (const name of [...READS, ...WRITES]) {
    const real = functions[name + suffix]
    if (real === undefined) continue
    functions[name + suffix] = (path, ...rest) => {
      const isHidden = typeof path === 'string' && LINUX_ONLY.test(path) && isOwnCaller()
      if (WRITES.includes(name) && String(path).startsWith('/tmp/rb')) refuseOddName(path)
      return real(isHidden ? `/mnt/absent${path}` : path, ...rest)
    }
  }
Object.defineProperty(process, 'platform', { get: () => (isOwnCaller() ? 'darwin' : 'linux') })
process.getBuiltinModule('node:module').syncBuiltinESMExports()
