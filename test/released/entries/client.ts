export * from '../../../clients/typescript/index.ts'
