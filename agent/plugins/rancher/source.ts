export { rancherSource } from './plugin.ts'
