/**
 * The S3 client has a bundle of its own. It is too large to load in advance, so a node inside a
 * program loads it from the copy of its build, which no installation replaces.
 */
export { S3 } from '@aws-sdk/client-s3'
