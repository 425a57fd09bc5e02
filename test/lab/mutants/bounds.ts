// Mutants for the input limits: each raises one limit tenfold, which the limit's test must notice.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../../docs/security-claims.ts'

/** A source file with one limit raised tenfold. */
export interface RaisedBound {
  readonly file: string
  readonly faulty: string
  readonly wrong: string
  /** The limit's test file. It must send more than the limit. */
  readonly suite: string
}

/** One mutant for each limit in test/docs/security-claims.ts. */
export function raisedBounds(root: string): RaisedBound[] {
  return Object.entries(LIMITS).flatMap(([input, limits]) =>
    limits.map(({ text, name, file, test }) => {
      const source = readFileSync(join(root, file), 'utf8')
      // As in `NAME = 64 * 1024`, `name: 5` or `name(5`.
      const value = new RegExp(`${name}(?: =|:|\\(|,) ?\\d[\\d_]*(?: \\* [\\d_]+)*`)
      const faulty = source.replace(value, (found) => `${found} * 10`)
      if (faulty === source) throw new Error(`Cannot find the value of ${name} in ${file}. Update security-claims.ts.`)
      return { file, faulty, wrong: `${file} ${name}: ${input} allows ten times ${text}`, suite: test }
    }),
  )
}
