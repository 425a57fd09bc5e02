export * from '../../../sources/function/index.ts'
