// A write of up to this size to a pipe is atomic (PIPE_BUF), so lines from processes that share the pipe do not interleave.
const MAX_BATCH_BYTES = 4_096

/**
 * Makes a writer that joins the lines of one turn of the event loop into one write to stderr. A busy server would otherwise spend a tenth of
 * its time on one system call for each line. What is left is written when the process exits, also after an uncaught error.
 */
export function batchedStderr(): { write(line: string): void; flush(): void } {
  let batch = ''
  let bytes = 0

  function flush(): void {
    if (bytes === 0) return
    process.stderr.write(batch)
    batch = ''
    bytes = 0
  }

  process.on('exit', flush)
  return {
    flush,
    write(line) {
      const length = Buffer.byteLength(line)
      if (bytes + length > MAX_BATCH_BYTES) flush()
      if (bytes === 0) setImmediate(flush)
      batch += line
      bytes += length
    },
  }
}
