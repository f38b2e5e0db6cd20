/** Limits for messages between nodes. */

/** Time between two tries to deliver a message. */
export const TRY_INTERVAL_MS = 2_000
/** Maximum tries to deliver a message. */
export const TRIES_MAX = 3
/** Time after which an unconfirmed message fails. */
export const SEND_LIFE_MS = TRIES_MAX * TRY_INTERVAL_MS

/** Maximum size of the body of a message or reply. */
export const BODY_BYTES_MAX = 1 << 20
/** Maximum size of a part of a body. Messages of higher priority can go between two parts. */
export const PART_BYTES_MAX = 32 << 10

/** Maximum unsettled messages for one peer. */
export const QUEUED_MAX = 16_384
/** Maximum body bytes of the unsettled messages for one peer. */
export const QUEUED_BYTES_MAX = 16 << 20

/**
 * Maximum messages of one queue that the receiver holds without having handled them. The others
 * wait at the sender, so that a slow handler does not fill the receiver's memory.
 */
export const UNHANDLED_MAX = 1_024
/** Maximum body bytes of a queue's unhandled messages. A single message may be larger. */
export const UNHANDLED_BYTES_MAX = 512 << 10

/**
 * Maximum bytes of bodies, from all peers, that wait for handlers. Further messages are refused.
 */
export const RECEIVED_BYTES_MAX = 64 << 20
/** Maximum messages of one queue whose handlers run at the same time. Further ones wait. */
export const REQUESTS_MAX = 1_024
/** Maximum peers whose handled messages are remembered. */
export const SENDERS_MAX = 4_096

/** Every 16th part goes to the lowest priority that waits, so that it is never starved. */
export const LOWEST_TURN = 16
