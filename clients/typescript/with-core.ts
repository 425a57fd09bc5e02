// The package entry `rollcall`: the core and the client, which run wherever JavaScript does.
export * from '../../core/index.ts'
export * from './index.ts'
