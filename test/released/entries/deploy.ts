export * from '../../../cli/deploy/index.ts'
