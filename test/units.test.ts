import { globSync } from 'node:fs'
import { describe } from 'node:test'

// The unit tests share one process: most files need less time than the start of one.
const UNITS = '{core,runtime,sources,clients,functions,agent,cli}/**/!(*.slow|*.world).test.ts'

for (const file of globSync(UNITS, { cwd: import.meta.dirname }).toSorted()) {
  describe(`test/${file}`, async () => void (await import(`./${file}`)))
}
