export * from '../../../../agent/lambda.ts'
