import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** The used bytes of the heap after garbage collection. The command line needs no flag for it. */
export async function settledHeap(): Promise<number> {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  for (let round = 0; round < 3; round++) {
    await new Promise((resolve) => {
      setImmediate(resolve)
    })
    collect()
  }
  return process.memoryUsage().heapUsed
}
