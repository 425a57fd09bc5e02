// The bundle.ts of a Lambda project imports the parts of the AWS clients by their path in the package, and its bundling
// fails if that is not this version's path. The file is the user's, so an upgrade changes nothing else in it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { FunctionProject } from '../../project/function-project.ts'
import type { FileEntry } from '../write-files.ts'

const OLD_STUB_DIRECTORY = /\.\.\/aws\/(?=\$\{.+\}-client\.js)/

/** The text of a stack's file after the upgrade. */
export function withCurrentStubs(text: string): string {
  return text.replace(OLD_STUB_DIRECTORY, '../bundle-stubs/')
}

/** The project's new bundle.ts, if it needs one. */
export function newBundleScript({ directory, host }: FunctionProject): FileEntry | undefined {
  if (host !== 'lambda') return undefined
  const file = join(directory, 'bundle.ts')
  // Not `readTextFile`, so that the file keeps its line endings.
  const text = readFileSync(file, 'utf8')
  return OLD_STUB_DIRECTORY.test(text) ? [file, withCurrentStubs(text)] : undefined
}
