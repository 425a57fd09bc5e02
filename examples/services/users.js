// The users service. Each replica reads its own copy of a SQLite database, so one can fail while the others work.
import { DatabaseSync } from 'node:sqlite'
import { startService } from './service.js'

const { DATABASE: file, PORT: port } = process.env

function query(sql, ...values) {
  // Opened for each query, so that moving the file takes the database down. A real service has a connection pool.
  using database = new DatabaseSync(file, { readOnly: true })
  return database.prepare(sql).get(...values)
}

function handle(path) {
  const id = /^\/users\/(\d+)$/.exec(path)?.[1]
  const user = id && query('SELECT id, name FROM users WHERE id = ?', Number(id))
  return user && { ...user, servedBy: Number(port) }
}

// While the check throws, this replica gets no requests, unless the checks of all replicas fail.
await startService({ topology: 'users', handle, check: () => query('SELECT count(*) FROM users') })
