let lent

/** Makes a plugin or a factory the next one that this file gives. Returns the name of this file for a config. */
export function lend(plugin): string {
  lent = plugin
  return import.meta.filename
}

export default function (...given) {
  return typeof lent === 'function' ? lent.apply(this, given) : lent
}
