export { createGossipSource, type GossipSeams } from './plugin.ts'
