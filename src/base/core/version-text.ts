/** Returns `0.3.0+ebb01667`, or only the version if the build is unknown. */
export function versionText(version: string, build: string | null = null): string {
  return build === null ? version : `${version}+${build}`
}

/** The oldest release that works beside this one. */
export const OLDEST_PEER_VERSION = '0.9.0'

export function isTooOld(version: string): boolean {
  const [major, minor = Infinity] = version.split('.').map(Number)
  return major === 0 && minor < Number(OLDEST_PEER_VERSION.split('.')[1])
}
