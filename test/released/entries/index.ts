export * from '../../../clients/typescript/with-core.ts'
