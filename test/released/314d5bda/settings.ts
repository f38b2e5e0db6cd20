/** 314d5bda has the same settings as 18325b4b. */
export { NAMES, SETTINGS } from '../18325b4b/settings.ts'
