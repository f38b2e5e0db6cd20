/** Limits for leases, which programs and commands must respect. */

export const LEASE_TTL_MS = { default: 10_000, min: 1_000, max: 86_400_000 } as const
export const LEASE_NAME_CHARACTERS_MAX = 256
export const LEASE_PURPOSE_CHARACTERS_MAX = 200
