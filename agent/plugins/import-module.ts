// A module of its own, because the single executable needs another way to do this: see scripts/binary.ts.

/** Imports the module at a file URL. */
export function importModule(url: string): Promise<Readonly<Record<string, unknown>>> {
  return import(url)
}
