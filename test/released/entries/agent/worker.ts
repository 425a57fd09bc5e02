export * from '../../../../agent/worker.ts'
