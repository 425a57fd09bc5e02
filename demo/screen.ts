// Prints the demo's narration and its connection matrix.
import { styleText } from 'node:util'
import type { NodeView } from './cluster.ts'

/** Shows the story and the mesh to a person. */
export interface Screen {
  /** How long to pause so that a person can see what has happened. */
  readonly readingMs: number
  /** Prints a sentence, with the time. */
  tell(sentence: string): void
  /** Prints each node with its connections. */
  show(nodes: readonly NodeView[]): void
}

/** Prints to a terminal, a pipe or a file. */
export function openScreen(output: NodeJS.WriteStream): Screen {
  const startedAt = performance.now()
  // With `stream`, styleText omits the colours for a pipe, a file and NO_COLOR.
  const paint = (style: 'dim' | 'green' | 'red', text: string) => styleText(style, text, { stream: output })

  function cell(node: NodeView, peer: string): string {
    if (peer === node.name) return paint('dim', ' · ')
    return node.links?.includes(peer) ? paint('green', ' ● ') : paint('red', ' ○ ')
  }

  return {
    // Nobody watches a pipe live, so the pauses are short.
    readingMs: output.isTTY ? 1_500 : 300,
    tell(sentence) {
      const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1)
      output.write(`${seconds.padStart(5)} s  ${sentence}\n`)
    },
    show(nodes) {
      const names = nodes.map(({ name }) => name)
      const rows = nodes.map((node) => {
        if (node.pid === undefined) return `${node.name}  ${paint('red', 'not running')}`
        return `${node.name}  pid ${String(node.pid).padEnd(7)}  ${names.map((peer) => cell(node, peer)).join(' ')}`
      })
      const lines = [`${' '.repeat(18)}${names.join(' ')}`, ...rows]
      output.write(`\n${lines.map((line) => `         ${line}\n`).join('')}\n`)
    },
  }
}
