/** Warnings of `rdb users:add` and `rdb doctor` about an HTTP server that asks for no token. */

export const OPEN_HTTP_RISK =
  'every user of this host may read, write and see all statements there without credentials'

export const OPEN_HTTP_REMEDY =
  'To close it, set http.requireToken: true on each node and run rdb reload. Give clients tokens with rdb tokens:add.'
