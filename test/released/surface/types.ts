import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  API,
  type Signature,
  SignatureKind,
  type Symbol,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/unstable/sync'

/** The exports of a package with their fields, as lines like `rollcall/core Plan.connect[].reason: "new"`. */
export interface TypeSurface {
  /** Every line, for a new release. The fields of an exported type stand only under its own name. */
  lines(): string[]
  /** Whether a line of an earlier release is still true. */
  has(line: string): boolean
  /**
   * The required members of every object that a user can build, for a new release: `rollcall/functions RouteCaller { .authorization .get }`.
   * These are the exported types, the parameters of exported functions, and all that is inside them. A function has its required parameters.
   */
  shapes(): string[]
  /** The members that an object of an earlier release's shape lacks today, as `rollcall/functions RouteCaller.request`. */
  readonly newlyRequired: (shape: string) => string[]
  /** The members of an earlier release's shape that a reader now has to check for `undefined`. */
  readonly newlyOptional: (shape: string) => string[]
  close(): void
}

/**
 * A step from a type to a part of it, as it stands in a line: `.name`, `.*` for any name, `[]` for an entry of a list.
 * Shapes also have `(0)` for the first parameter of a function, and `()` for its awaited result.
 */
type Step = readonly [text: string, type: Type]

const LINE = /^(\S+) (\w+)(.*?)(?:: (.*))?$/
const WRAPPER = /^(Promise|(Async)?(Iterable|IterableIterator|Generator))$/
const SHAPE = /^(\S+ \S+) \{(.*)\}$/
const STEP = /\[\]|\(\d*\)|\.[^.[(]+/g

/** Remembers the result for each type, because every question to the checker is a call to another process. */
function byType<Result>(find: (type: Type) => Result): (type: Type) => Result {
  const known = new Map<number, Result>()
  return (type) => {
    if (!known.has(type.id)) known.set(type.id, find(type))
    return known.get(type.id) as Result
  }
}

/** Returns the source file of each package entry in a checkout. */
export function entriesOf(root: string): Record<string, string> {
  const { name, exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    name: string
    exports: Record<string, { types: string }>
  }
  const entries = Object.entries(exports).map(([entry, { types }]) => [
    entry.replace('.', name),
    join(root, types.replace('./dist/', '').replace('.d.ts', '.ts')),
  ])
  return Object.fromEntries(entries)
}

/** Reads the types of a project with the compiler's own checker. `entries` has the source file of each package entry. */
export function readTypes(project: string, entries: Readonly<Record<string, string>>): TypeSurface {
  const api = new API()
  const [opened] = api.updateSnapshot({ openProjects: [project] }).getProjects()
  if (opened === undefined) throw new TypeError(`no project ${project}`)
  const { checker, program } = opened
  const values = new Set<string>()
  const exported = new Map(Object.entries(entries).map(([entry, file]) => [entry, exportsOf(file)]))
  const [stepsOf, deepStepsOf] = [byType(findSteps), byType(findDeepSteps)]
  const [membersOf, requiredOf] = [byType(findMembers), byType(findRequired)]

  function exportsOf(file: string): Map<string, Type> {
    const source = program.getSourceFile(file)
    const module = source && checker.getSymbolAtLocation(source)
    if (module === undefined) throw new TypeError(`expected a module of ${project}, got ${file}`)
    return new Map(checker.getExportsOfModule(module).map((symbol) => [symbol.name, typeOf(symbol)]))
  }

  function typeOf(symbol: Symbol): Type {
    const target = symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
    const value = target.flags & SymbolFlags.Type ? undefined : checker.getTypeOfSymbol(target)
    if (target.flags & SymbolFlags.Value) values.add(symbol.name)
    return value ?? checker.getDeclaredTypeOfSymbol(target)
  }

  function partsOf(type: Type): readonly Type[] {
    return type.isUnionType() ? (type.getTypes() ?? []) : [type]
  }

  function findSteps(type: Type): Step[] {
    if (!(type.flags & (TypeFlags.Object | TypeFlags.Intersection)) || !isOurs(type)) return []
    if (checker.isArrayType(type) && type.isTypeReference())
      return checker.getTypeArguments(type).map((entry): Step => ['[]', entry])
    if (checker.getSignaturesOfType(type, SignatureKind.Call).length > 0) return []
    const fields = checker.getPropertiesOfType(type).flatMap((field): Step[] => {
      const inside = checker.getTypeOfSymbol(field)
      return inside === undefined || field.name.startsWith('__#') ? [] : [[`.${field.name}`, inside]]
    })
    return [...fields, ...checker.getIndexInfosOfType(type).map(({ valueType }): Step => ['.*', valueType])]
  }

  /** Whether the type is written in the project, or in no file at all, as the result of a mapped type. */
  function isOurs(type: Type): boolean {
    if (checker.isArrayType(type)) return true
    const declared = type.getSymbol()?.declarations ?? []
    const isMapped = type.getSymbol()?.name === '__type'
    return isMapped || declared.every(({ path }) => !/^bundled:|\/node_modules\//.test(path))
  }

  /** The simple values that a type allows: `string`, `"new"`, or `undefined` for a field that may be missing. */
  function valuesOf(type: Type): string[] {
    return partsOf(type).flatMap((part) => {
      const isSimple = !(part.flags & (TypeFlags.Object | TypeFlags.Intersection | TypeFlags.TypeParameter))
      return isSimple ? checker.typeToString(part) : []
    })
  }

  function linesOf(
    type: Type,
    path: string,
    { inside, known }: { inside: number[]; known: ReadonlySet<number> },
  ): string[] {
    if (inside.length > 0 && known.has(type.id)) return [path]
    const simple = valuesOf(type).map((value) => `${path}: ${value}`)
    const fields = partsOf(type).flatMap((part) => {
      if (inside.includes(part.id) || (inside.length > 0 && known.has(part.id))) return []
      const deeper = { inside: [...inside, type.id, part.id], known }
      return stepsOf(part).flatMap(([step, next]) => linesOf(next, `${path}${step}`, deeper))
    })
    const all = [...simple, ...fields]
    // What has neither simple values nor fields, as a function, has a line all the same.
    return all.some((line) => !line.endsWith(': undefined')) ? all : [path, ...all]
  }

  /** The steps of `stepsOf`, and those into a function, a map or a set. */
  function findDeepSteps(type: Type): Step[] {
    if (!(type.flags & (TypeFlags.Object | TypeFlags.Intersection))) return []
    if (/^(Readonly)?(Map|Set)$/.test(type.getSymbol()?.name ?? '') && type.isTypeReference())
      return checker
        .getTypeArguments(type)
        .slice(-1)
        .map((entry): Step => ['[]', entry])
    // A generic function requires different members in each call. The programs of a release show these.
    const inside = callsOf(type)
      .filter((call) => call.typeParameters.length === 0)
      .flatMap((call) => [
        ...call.parameters.map((_, index) => [`(${index})`, checker.getParameterType(call, index)] as const),
        ['()', checker.getReturnTypeOfSignature(call)] as const,
      ])
    return [...stepsOf(type), ...inside.filter((step): step is [string, Type] => step[1] !== undefined)]
  }

  /** The parts of a union, without the promises and iterators around them. */
  function contentsOf(type: Type): Type[] {
    return partsOf(type).flatMap((part) => {
      const isWrapper = WRAPPER.test(part.getSymbol()?.name ?? '') && part.isTypeReference()
      return isWrapper ? checker.getTypeArguments(part).slice(0, 1).flatMap(contentsOf) : [part]
    })
  }

  /** The members of an object. Undefined for anything else, such as a list, a function or a type of the platform. */
  function findMembers(type: Type): readonly Symbol[] | undefined {
    const isObject = stepsOf(type).some(([step]) => step !== '[]') && !checker.isArrayLikeType(type)
    return isObject ? checker.getPropertiesOfType(type).filter(({ name }) => /^[\w$-]+$/.test(name)) : undefined
  }

  /** What whoever builds an object or calls a function must give: `.name` or `(0)`. Undefined for any other type. */
  function findRequired(type: Type): string[] | undefined {
    const members = membersOf(type)
    if (members !== undefined)
      return members.flatMap(({ name, flags }) => (flags & SymbolFlags.Optional ? [] : `.${name}`)).toSorted()
    const [call] = callsOf(type)
    return call?.parameters.flatMap((_, index) => {
      const parameter = checker.getParameterType(call, index)
      const isRest = call.hasRestParameter && index === call.parameters.length - 1
      return isRest || parameter === undefined || valuesOf(parameter).some((value) => /^(undefined|any)$/.test(value))
        ? []
        : `(${index})`
    })
  }

  function callsOf(type: Type): readonly Signature[] {
    return type.flags & TypeFlags.Object && isOurs(type) ? checker.getSignaturesOfType(type, SignatureKind.Call) : []
  }

  /** The types that are at the path of a shape today, and the members that the shape has. */
  function compare(shape: string): { name: string; path: string; had: string[]; types: Type[] } {
    const [, path = '', members = ''] = SHAPE.exec(shape) ?? []
    const [, entry = '', name = '', inside = ''] = LINE.exec(path) ?? []
    let types = [exported.get(entry)?.get(name) ?? []].flat().flatMap(contentsOf)
    for (const step of inside.match(STEP) ?? []) {
      types = types.flatMap(deepStepsOf).flatMap(([text, next]) => (text === step ? contentsOf(next) : []))
    }
    return { name, path, had: members.split(' ').filter(Boolean), types }
  }

  /** Of the variants of a union, the one that fits best counts. */
  function fewest(path: string, misfits: string[][]): string[] {
    return (misfits.toSorted((a, b) => a.length - b.length)[0] ?? []).map((name) => path + name)
  }

  return {
    shapes() {
      // Users only receive an exported value and its results. They build its parameters, and whatever has an exported type.
      const queue = [...exported].flatMap(([entry, types]) =>
        [...types].map(([name, type]) => ({
          path: `${entry} ${name}`,
          type,
          isBuilt: !values.has(name),
          root: `${entry} ${name}`,
        })),
      )
      const [shapes, seen] = [new Set<string>(), new Set<string>()]
      for (const { path, type, isBuilt, root } of queue) {
        for (const part of contentsOf(type)) {
          const isObject = membersOf(part) !== undefined
          const required = isBuilt || !isObject ? requiredOf(part) : undefined
          if (required !== undefined) shapes.add([path, '{', ...required, '}'].join(' '))
          // The inside of an object is written once. An export, a function or a list is followed anew for each export: two that share
          // a type today may have different ones later.
          const key = `${part.id} ${isBuilt} ${!isObject || path === root ? root : ''}`
          if (seen.has(key)) continue
          seen.add(key)
          for (const [step, next] of deepStepsOf(part))
            queue.push({ path: path + step, type: next, isBuilt: isBuilt || /^\(\d/.test(step), root })
        }
      }
      return [...shapes].toSorted()
    },

    newlyRequired(shape) {
      const { path, had, types } = compare(shape)
      const required = types.map(requiredOf).filter((each) => each !== undefined)
      return fewest(
        path,
        required.map((names) => names.filter((name) => !had.includes(name))),
      )
    },

    newlyOptional(shape) {
      const { name, path, had, types } = compare(shape)
      // Users do not read what they pass to an exported function.
      if (values.has(name)) return []
      const isUntyped = (member: Symbol) => Boolean((checker.getTypeOfSymbol(member)?.flags ?? 0) & TypeFlags.Any)
      const objects = types.map(membersOf).filter((each) => each !== undefined)
      const readable = objects.map((members) =>
        members
          .filter((each) => !(each.flags & SymbolFlags.Optional) || isUntyped(each))
          .map((each) => `.${each.name}`),
      )
      return fewest(
        path,
        readable.map((names) => had.filter((each) => each.startsWith('.') && !names.includes(each))),
      )
    },

    lines() {
      return [...exported].flatMap(([entry, types]) => {
        const known = new Set(
          [...types.values()].flatMap((type) => (stepsOf(type).length > 0 || type.isUnionType() ? type.id : [])),
        )
        const lines = [...types].flatMap(([name, type]) => linesOf(type, `${entry} ${name}`, { inside: [], known }))
        return [...new Set(lines)].toSorted()
      })
    },

    has(line) {
      const [, entry = '', name = '', path = '', value] = LINE.exec(line) ?? []
      let types = [exported.get(entry)?.get(name)].filter((type) => type !== undefined)
      for (const step of path.match(STEP) ?? []) {
        types = types
          .flatMap(partsOf)
          .flatMap((part) => stepsOf(part).flatMap(([text, next]) => (text === step ? next : [])))
        // Whatever a program does with an `Added` member compiles.
        if (types.some(({ flags }) => flags & TypeFlags.Any)) return true
      }
      return value === undefined ? types.length > 0 : types.some((type) => valuesOf(type).includes(value))
    },

    close: () => api.close(),
  }
}
