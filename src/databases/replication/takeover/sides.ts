/** The parts of takeover that a node loads only once one of its copies needs them. */
export { stepDown } from './step-down.ts'
export { answerInquiry } from './inquiry.ts'
export { Successor } from './successor.ts'
export { answerOn } from './sync-link.ts'
export { force, forceOwnFile, noRecordError } from './force.ts'
