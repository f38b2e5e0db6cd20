/** 0.4.0 has the same settings as 0.3.0. */
export { NAMES, SETTINGS } from '../0.3.0/settings.ts'
