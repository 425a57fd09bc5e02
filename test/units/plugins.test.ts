import { loadUnitTests } from './load.ts'

loadUnitTests('plugins')
