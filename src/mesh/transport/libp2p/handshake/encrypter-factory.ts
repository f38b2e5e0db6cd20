import type { NoiseComponents } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter } from '@libp2p/interface'

/** Creates an encrypter with the identity of the node. libp2p calls it once. */
export type EncrypterFactory = (components: NoiseComponents) => ConnectionEncrypter
