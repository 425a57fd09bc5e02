// The defaults that import `pg`, an AWS client or a module of Node.js. defaults.ts hides this file from bundlers.
export { portableSources } from '../../../sources/portable.ts'
export { transports } from '../../../sources/shared/transports.ts'
export { stores } from '../../stores/index.ts'
