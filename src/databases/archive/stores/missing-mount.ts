/** Recognises a folder whose drive is not mounted, so that it would lie on the local disk. */
import { readFile, realpath } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'

/** Returns a mount point above the folder that the host has configured, but not mounted. */
export async function missingMount(folder: string): Promise<string | null> {
  const mounted = await mountPointsIn('/proc/self/mounts')
  if (mounted.length === 0) return null
  const real = await withoutLinks(folder)
  const isWithin = (path: string, point: string): boolean => `${path}/`.startsWith(join(point, '/'))
  for (const written of await mountPointsIn('/etc/fstab')) {
    if (!isWithin(folder, written) && !isWithin(real, written)) continue
    const point = await withoutLinks(written)
    const isMounted = mounted.some((other) => isWithin(other, point) && isWithin(real, other))
    if (point !== '/' && isWithin(real, point) && !isMounted) return point
  }
  return null
}

async function mountPointsIn(table: string): Promise<string[]> {
  // Other systems and sandboxes have no such table, and then nothing is known of their mounts.
  const text = await readFile(table, 'utf8').catch(() => '')
  return Array.from(text.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm), ([, point = '']) =>
    join(point.replaceAll('\\040', ' '), '.'),
  )
}

/** Resolves the part of the path that exists. */
function withoutLinks(path: string): Promise<string> {
  return realpath(path).catch(async () =>
    path === dirname(path) ? path : join(await withoutLinks(dirname(path)), basename(path)),
  )
}
