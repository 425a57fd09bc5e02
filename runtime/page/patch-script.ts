/** The part of a status page's script that patches the DOM. It defines `update`, and uses nothing of the rest. */
export const PATCH_SCRIPT = `/** Makes \`old\` equal to \`next\`. What is equal stays: the focus, the scroll position and the open lists. */
function update(old, next) {
  if (old.isEqualNode(next)) return
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = next.nodeValue
    return
  }
  if (old.nodeName === 'DETAILS') next.open = old.open
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name)
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value)
  const unused = Map.groupBy(old.childNodes, keyOf)
  const pairs = [...next.childNodes].map((child) => [unused.get(keyOf(child))?.shift(), child])
  for (const child of [...unused.values()].flat()) child.remove()
  let position = old.firstChild
  for (const [kept, child] of pairs) {
    // An element that is moved loses the focus and its position on the screen, so the others move around it.
    const isAhead = kept?.nodeType === Node.ELEMENT_NODE && position?.compareDocumentPosition(kept) & Node.DOCUMENT_POSITION_FOLLOWING
    if (kept === position || isAhead) position = kept.nextSibling
    else old.insertBefore(kept ?? child, position)
    if (kept !== undefined) update(kept, child)
  }
}

function keyOf(node) {
  return node.nodeName + ' ' + (node.dataset?.key ?? node.id)
}
`
