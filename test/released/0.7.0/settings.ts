/** Every setting of 0.7.0, with a value other than its default: those of 0.6.0. */
export { NAMES, SETTINGS } from '../0.6.0/settings.ts'
