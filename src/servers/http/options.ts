/** Options for HTTP: dashboard, API, metrics and health checks. */
import { httpListen, inRange, onOff, path } from '../../base/options/forms.ts'
import type { Fields, OptionSpecs } from '../../base/options/specs.ts'

export const HTTP_OPTION_SPECS = {
  'http.listen': {
    form: httpListen,
    default: 'auto',
    help: 'Address of the dashboard, API, metrics and health checks. auto: 127.0.0.1:7480, or a free port if that is taken. Set off to close it, or an address to open it to other hosts, which needs http.tokenFile, http.tlsCert and http.tlsKey.',
  },
  'http.tokenFile': {
    form: path,
    default: null,
    help: 'File with the bearer token that HTTP clients must send. Without a token, only the Unix user of the node gets in.',
  },
  'http.requireToken': {
    form: onOff,
    default: false,
    help: 'Ask the Unix user of the node for a token too, even while the node has none. Health checks stay open. Set it if that user runs a proxy or a tunnel for others.',
  },
  'http.tlsCert': {
    form: path,
    default: null,
    help: 'PEM file with the TLS certificate and its chain. Set it to serve HTTPS.',
  },
  'http.tlsKey': {
    form: path,
    default: null,
    help: 'PEM file with the private key of the certificate. Set it together with http.tlsCert.',
  },
  'http.requestsMax': {
    form: inRange({ unit: 'count', min: 1, max: 10_000 }),
    default: '64',
    help: 'Maximum number of concurrent queries over HTTP, and of event streams; more get status 503. Raise it for many HTTP clients.',
  },
  'http.bodyMax': {
    field: 'http.bodyBytesMax',
    form: inRange({ unit: 'bytes', min: 1_000, max: 64_000_000 }),
    default: '32MB',
    help: 'Largest HTTP request body. Raise it for long statements or parameters.',
  },
  'http.rowsMax': {
    form: inRange({ unit: 'count', min: 1, max: 1_000_000_000 }),
    default: '1000000',
    help: 'Maximum number of rows in one HTTP response; a larger result ends with an error. Raise it for exports.',
  },
  'http.timeoutMax': {
    field: 'http.timeoutMsMax',
    form: inRange({ unit: 'ms', min: 1_000, max: 86_400_000 }),
    default: '5m',
    help: 'Longest timeout that an HTTP query may ask for. Raise it for long reports.',
  },
} as const satisfies OptionSpecs

export type HttpOptions = Fields<typeof HTTP_OPTION_SPECS>['http']
