import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { makeCertificates } from '../support/certificates.ts'
import { createTable } from '../peers/aws/dynamodb-table.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../peers/erlang/erlang.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { type Postgres, startPostgres } from '../peers/postgres/postgres.ts'

export const COOKIE = 'monster'
export const TABLE = 'leases'

/** The programs that the command connects to. They are started once and shared by all builds of the command. */
export interface Surroundings {
  readonly epmd: Epmd
  /** Two nodes that connect over TLS. */
  readonly secured: readonly [Peer, Peer]
  /** Two nodes that connect without TLS, and one that stays alone. */
  readonly plain: readonly [Peer, Peer]
  readonly alone: Peer
  /** The files of a certificate for 127.0.0.1. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string }
  /** DynamoDB, with the table of a registry. */
  readonly dynamodb: string
  readonly postgres: Postgres
  stop(): Promise<void>
}

/** Starts the Erlang nodes, the DynamoDB emulator and PostgreSQL. */
export async function startSurroundings(): Promise<Surroundings> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-surroundings-'))
  const { tls, flags } = makeCertificates(directory)
  const epmd = await startEpmd()
  const start = (name: string, more: readonly string[] = []) =>
    startErl({ name: `${name}@127.0.0.1`, cookie: COOKIE, epmdPort: epmd.port, flags: more })
  const [moto, postgres, a, b, c, d, alone] = await Promise.all([
    startMoto(),
    startPostgres(),
    start('a', flags),
    start('b', flags),
    start('c'),
    start('d'),
    start('alone'),
  ])
  await createTable(moto.url, TABLE)
  return {
    epmd,
    secured: [a, b],
    plain: [c, d],
    alone,
    tls,
    dynamodb: moto.url,
    postgres,
    async stop() {
      await Promise.all([moto, a, b, c, d, alone].map((program) => program.kill()))
      await postgres.remove()
      await epmd.stop()
      await rm(directory, { recursive: true })
    },
  }
}
