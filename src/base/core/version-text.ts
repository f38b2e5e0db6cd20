/** Returns `0.3.0+ebb01667`, or only the version if the build is unknown. */
export function versionText(version: string, build: string | null = null): string {
  return build === null ? version : `${version}+${build}`
}
