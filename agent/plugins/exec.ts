import { type ExecOptions, execOptionsSchema } from '../../core/sources/exec.ts'
import { RollcallError } from '../../core/common/error.ts'
import { excerpt, printable } from '../../core/common/excerpt.ts'
import { up } from '../../core/model/member.ts'
import { type Entries, readEntries } from '../../core/sources/entries.ts'
import { type Outcome, outcomeOf } from '../../core/sources/outcome.ts'
import { isFlatList, MARKUP_ADVICE, readNodeLines, withoutComments } from '../../core/model/node-list.ts'
import { readName } from '../../core/model/parse-name.ts'
import type { Source } from '../../sources/source.ts'
import { readProgramOutput } from '../../runtime/run-program.ts'

/**
 * Runs a program and reads the nodes that it prints: a list as `readNodeLines` reads it, or JSON. The JSON is a list of
 * names or members, or an object with such a list under `members`. Exit code 0 without output means that there is no
 * node. Any other exit code is a failure. An entry without a node name is left out, and the result is then `partial`.
 */
export const execSource: Source<ExecOptions> = {
  options: execOptionsSchema,
  async look({ command, timeout }, { source, signal, now }) {
    const at = now()
    const text = await readProgramOutput(command, { signal, timeoutMs: timeout })
    return { source, at, ...parseOutput(text) }
  },
}

/** Reads the output of a program. Throws `bad_output` if the JSON is malformed or no entry is a node. */
export function parseOutput(text: string): Outcome {
  const json = jsonEntries(text)
  const { members, warning } = json === undefined ? readLines(text) : readEntries(json.map(asMember))
  if (warning === undefined)
    return outcomeOf({ members, warnings: [], emptyReasons: [{ reason: 'the program prints no node' }] })
  if (members.length === 0) throw badOutput(`The program printed no valid node: ${warning}`)
  return { outcome: 'partial', members, reason: warning }
}

function readLines(text: string): Entries {
  const { names, refused } = readNodeLines(text)
  const { members } = readEntries(names.map((name) => up(name)))
  if (refused.length === 0) return { members }
  const more = refused.length > 1 ? ` (and ${refused.length - 1} more)` : ''
  return { members, warning: `${excerpt(refused[0])} is not a node name${more}. ${MARKUP_ADVICE}` }
}

/** Returns undefined if the output is not meant as JSON. */
function jsonEntries(text: string): unknown[] | undefined {
  const plain = withoutComments(`${text}\n`)
  if (!/^[[{]/.test(plain)) return undefined
  let parsed: unknown
  try {
    // Not `plain`: a string in JSON may look like a comment.
    parsed = JSON.parse(text.trim())
  } catch (cause) {
    // Elixir and Erlang print a list of atoms.
    if (isFlatList(plain)) return undefined
    throw badOutput(
      `The program's output starts with [ or {, but is not valid JSON: ${printable((cause as Error).message)}`,
      cause,
    )
  }
  const entries = Array.isArray(parsed) ? parsed : (parsed as { members?: unknown }).members
  if (!Array.isArray(entries))
    throw badOutput('The program printed JSON without a list. Print a list, or a map with a list under members.')
  return entries
}

/** Normalizes an entry to a member, as far as possible. Many programs print null for a field that is absent. */
function asMember(entry: unknown): unknown {
  const name = readName(entry)
  if (name !== undefined) return up(name)
  if (typeof entry !== 'object' || entry === null || Array.isArray(entry)) return entry
  const fields = Object.entries(entry).filter(([, value]) => value !== null)
  return {
    status: 'up',
    ...Object.fromEntries(fields.map(([key, value]) => [key, key === 'node' ? (readName(value) ?? value) : value])),
  }
}

function badOutput(message: string, cause?: unknown): RollcallError {
  return new RollcallError('bad_output', message, { cause })
}
