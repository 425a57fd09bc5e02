// Reads the values of variables and flags from the plain text of settings.ts.
import type { ProjectFile } from './project-files.ts'

// In a script, other programs have such flags too: `find -name`, `docker run --name`.
const STARTS_NODE = /\b(erl|iex|elixir|rebar3|ERL_[AZ]?FLAGS|ELIXIR_ERL_OPTIONS|S mix)\b/
// A value ends at a space, unless that is inside a shell expansion or a template.
const VALUE = /^(?:\$\((?:[^()]|\([^()]*\))*\)|\$\{[^}]*\}|<%.*?%>|\{\{.*?\}\}|`[^`]*`|[^ ;])*/
const MAX_VALUE_LENGTH = 300

/** The `-name` and `-sname` flags in a file. */
export function nameFlagsIn({ file, text }: ProjectFile): { kind: string; node: string }[] {
  return text
    .split('\n')
    .filter((line) => file.includes('vm.args') || STARTS_NODE.test(line))
    .flatMap((line) => {
      const flag = /(?:^|[ =])--?(s?name) /.exec(line)
      return flag === null ? [] : { kind: flag[1] ?? '', node: valueAt(line, flag.index + flag[0].length) }
    })
}

/** The last value that is assigned to a variable. `${NAME:-default}` keeps an earlier or `inherited` one. */
export function valueOf(name: string, settings: readonly ProjectFile[], inherited?: string): string | undefined {
  const assignment = new RegExp(String.raw`\b${name}=`, 'g')
  const ownDefault = new RegExp(String.raw`^\$\{${name}:?[-=](.*)\}$`)
  const values = settings.flatMap(({ text }) =>
    Array.from(text.matchAll(assignment), ({ 0: { length }, index }) => valueAt(text, index + length)),
  )
  return values.reduce<string | undefined>((earlier, value) => {
    const fallback = ownDefault.exec(value)?.[1]
    return fallback === undefined ? value : (earlier ?? fallback)
  }, inherited)
}

function valueAt(text: string, index: number): string {
  const [line = ''] = text.slice(index, index + MAX_VALUE_LENGTH).split('\n')
  // Without the @ of `<%= @release.name %>`, the first @ in a node name is the one before its host.
  return (VALUE.exec(line)?.[0] ?? '').replaceAll('@release.', 'release.')
}

/**
 * Whether the host in a node name is the address of its machine: `$(POD_IP)` in a manifest, `${POD_IP}`, `$node_ip` or
 * `$(hostname -i)` in a script.
 */
export function isOwnAddress(host: string): boolean {
  return /^\$[({]?(\w{1,64}_)?IP(V?[46])?(_\w{1,64})?(:?-.*|\W*)$|\bhostname -i|\bfly-local-6pn\b/i.test(host)
}
