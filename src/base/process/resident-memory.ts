/** Returns the resident memory of this process; on Linux without /proc, its peak. */
export function residentBytes(): number {
  try {
    return process.memoryUsage.rss()
  } catch {
    return process.resourceUsage().maxRSS * 1_024
  }
}
