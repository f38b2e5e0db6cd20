import { completeOptions, count, duration, HOUR_MS } from '../../../base/options/core/ranges.ts'

export const TRANSACTION_OPTIONS = {
  openMax: count(
    32,
    [0, 10_000],
    'Maximum number of open multi-statement transactions on this node; 0 refuses them. Further ones wait for a slot; raise it if they wait long. Each holds an engine connection and its locks.',
  ),
  idleMs: duration(
    30_000,
    [100, HOUR_MS],
    'Roll back a transaction that runs no statement for this long. Raise it for clients that pause between statements; lower it to free forgotten locks sooner.',
  ),
  lifetimeMs: duration(
    600_000,
    [100, 24 * HOUR_MS],
    'Roll back a transaction that stays open for this long, even while a statement runs. Raise it for long batch jobs.',
  ),
}

export type TransactionOptions = { readonly [Name in keyof typeof TRANSACTION_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseTransactionOptions(
  input: Readonly<Partial<TransactionOptions>> = {},
): TransactionOptions {
  return completeOptions('transactions', TRANSACTION_OPTIONS, input)
}
