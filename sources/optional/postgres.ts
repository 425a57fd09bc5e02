import type { Client } from 'pg'
import { explainMissing } from './missing.ts'

/** Loads the PostgreSQL client class. Rejects with `no_package`. */
export async function loadPostgres(): Promise<typeof Client> {
  // The entry of the package would also load its pool, and bindings to libpq that a bundler cannot find.
  // With a file extension, the bundlers of Vercel and Netlify misread the exports of the package, and leave it out.
  // Do not hide it with a `browser` field in package.json: wrangler reads that too, and a Worker may use this client.
  // @ts-expect-error -- this file has no types of its own
  return (await import('pg/lib/client').catch(explainMissing('pg'))).default
}
