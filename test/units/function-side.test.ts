import { loadUnitTests } from './load.ts'

loadUnitTests('function-side')
