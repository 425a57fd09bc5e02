import assert from 'node:assert/strict'
import { it } from 'node:test'
import { excerpt, printable, printableJson } from '../../../core/common/excerpt.ts'

// Direction marks, a control sequence in 7 and 8 bits, a line separator, a space without width, a filler, and a tag.
const HIDDEN = ['\u202e', '\u2066', '\u061c', '\u001b', '\u009b', '\u007f', '\u2028', '\u200b', '\u3164', '\u{e0041}']

it('a line for a person has ? for each control or invisible character', () => {
  for (const character of HIDDEN) assert.equal(printable(`a${character}b`), 'a?b')
})

it('a line for a person keeps other scripts and emoji', () => {
  const text = 'Größe 東京 שלום می\u200cروم ❤\ufe0f'
  assert.equal(printable(text), text)
})

it('JSON shows such characters as escapes, and keeps its value and its indentation', () => {
  for (const character of HIDDEN) {
    const json = printableJson(JSON.stringify({ text: `ä${character}` }, undefined, 1))
    assert.match(json, /^\{\n "text": "ä(\\u[\da-f]{4}){1,2}"\n\}$/)
    assert.equal(JSON.parse(json).text, `ä${character}`)
  }
})

it('a quoted value shows which invisible character it has', () => {
  assert.equal(excerpt('ab\u202ec'), '"ab\\u202ec"')
})
