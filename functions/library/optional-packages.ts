// The sources and stores that import `pg` or an AWS client. defaults.ts loads this file where a bundler cannot see it.
export { portableSources } from '../../sources/portable.ts'
export { stores } from '../stores/index.ts'
