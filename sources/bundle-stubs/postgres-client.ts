// oxlint-disable import/no-default-export -- it has the exports of the file that it replaces
// A bundle loads this ES module lazily, in place of the CommonJS file.
// @ts-expect-error -- this file has no types of its own
export { default } from 'pg/lib/client.js'
