export { createKubernetesSource } from './plugin.ts'
