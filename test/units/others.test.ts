import { loadUnitTests } from './load.ts'

loadUnitTests('others')
