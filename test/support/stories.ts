// What the stories of `plan()` and those of the agent's `step` share: their tests, and how they write nodes, policies and times.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Member } from '../../core/model/member.ts'
import type { Policy } from '../../core/model/policy.ts'
import { parseDuration } from '../../core/schema/duration.ts'

/** Registers a test for each story in the directory. REWRITE=1 writes the current results into them, so that a reviewer sees the changes as a diff. */
export function testStories(directory: URL, run: (story: string) => string): void {
  for (const file of readdirSync(directory).toSorted()) {
    test(file.replace('.txt', '').replaceAll('-', ' '), () => {
      const url = new URL(file, directory)
      const text = readFileSync(url, 'utf8')
      const output = run(text)
      if (process.env['REWRITE'] === '1') writeFileSync(url, output)
      else assert.equal(output, text, 'the story has changed: REWRITE=1 writes what happens now')
    })
  }
}

/** `n1..n4`, `n5/leaving`, `n5#second-id` */
export function membersOf(word: string): Member[] {
  const [, range = word, id, leaving] = /^([^#/]+)(?:#([^/]+))?(\/leaving)?$/.exec(word) ?? []
  return namesOf(range).map((node) => ({ node, status: leaving ? 'leaving' : 'up', ...(id !== undefined && { id }) }))
}

export function namesOf(word: string): string[] {
  const [, from, to] = /^n(\d+)\.\.n(\d+)$/.exec(word) ?? []
  if (from === undefined) return word === '' ? [] : [word.includes('@') ? word : `${word}@h`]
  return Array.from({ length: Number(to) - Number(from) + 1 }, (_, index) => `n${Number(from) + index}@h`)
}

export function policyOf(settings: Record<string, string>): Partial<Policy> {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [
      name,
      parseDuration(value) ?? (value === 'false' ? false : Number.isNaN(Number(value)) ? value : Number(value)),
    ]),
  )
}

export function short(node: string): string {
  return node.replace('@h', '')
}

export function byNumber(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true })
}

export function clockText(ms: number): string {
  const seconds = Math.round(ms / 1_000)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`
}
