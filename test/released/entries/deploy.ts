export * from '../../../agent/deploy/index.ts'
