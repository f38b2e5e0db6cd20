/** Every setting of 8058bb09, with a value other than its default: those of 5471482e. */
export { NAMES, SETTINGS } from '../5471482e/settings.ts'
