import { loadUnitTests } from './load.ts'

loadUnitTests('core-cli')
