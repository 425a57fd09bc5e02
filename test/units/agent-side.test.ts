import { loadUnitTests } from './load.ts'

loadUnitTests('agent-side')
