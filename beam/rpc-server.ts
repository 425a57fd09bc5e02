// Serves `rpc`, `erpc` and `spawn` requests from other nodes. They can call only the functions that the program has exposed.
import { inspect } from 'node:util'
import { encode } from './etf/codec.ts'
import { atom, binary, isAtom, isTuple, type Term, tuple } from './etf/term.ts'

/** A function that other nodes may call. The caller gets the returned or resolved term, and the atom `ok` instead of `undefined`. */
export type ExposedFunction = (...args: Term[]) => Term | undefined | void | Promise<Term | undefined | void>

/** The functions that other nodes may call, by module name and function name. */
export type Modules = Readonly<Record<string, Readonly<Record<string, ExposedFunction>>>>

/** The function call in a SPAWN_REQUEST. */
export interface RpcCall {
  readonly module: string
  readonly name: string
  readonly args: readonly Term[]
  /** Only in calls by `erpc`, which expects the result in the exit reason, beside this reference. */
  readonly reference?: Term
}

/** Reads the function call in a SPAWN_REQUEST, direct or by `erpc`. Returns undefined if it is neither. */
export function readCall(target: Term | undefined, args: Term): RpcCall | undefined {
  const [module, name] = isTuple(target, 3) ? target.elements : []
  if (!isAtom(module) || !isAtom(name) || !Array.isArray(args)) return undefined
  if (module.name !== 'erpc') return { module: module.name, name: name.name, args }
  const [reference, ...inner] = name.name === 'execute_call' ? args : [undefined, ...args]
  const [innerModule, innerName, innerArgs] = inner
  if (!isAtom(innerModule) || !isAtom(innerName) || !Array.isArray(innerArgs)) return undefined
  return {
    module: innerModule.name,
    name: innerName.name,
    args: innerArgs,
    ...(reference !== undefined && { reference }),
  }
}

/** The functions of this node that other nodes may call. */
export interface RpcServer {
  /** Adds functions. Returns a function that removes them again. */
  readonly expose: (modules: Modules) => () => void
  /** Runs a function and resolves with the exit reason of its process. For `erpc`, the reason contains the result. Never rejects. */
  run(call: RpcCall): Promise<Term>
}

/** Creates a server without functions: none is callable by default. */
export function createRpcServer(): RpcServer {
  const functions = new Map<string, ExposedFunction>()
  return {
    expose(modules) {
      const added = Object.entries(modules).flatMap(([module, table]) =>
        Object.entries(table).map(([called, exposed]): [string, ExposedFunction] => [`${module}:${called}`, exposed]),
      )
      for (const [key, exposed] of added) functions.set(key, exposed)
      return () => {
        for (const [key, exposed] of added) if (functions.get(key) === exposed) functions.delete(key)
      }
    },

    async run(call) {
      try {
        const reason = await reasonOf(functions.get(`${call.module}:${call.name}`), call)
        // The result may not be a term (a string, for example), or it may be nested too deeply. Then the caller must get an error.
        // Without this check, sending the result would throw and end this process.
        encode(reason)
        return reason
      } catch (error) {
        return call.reference === undefined ? raised(error) : tuple(call.reference, atom('error'), raised(error), [])
      }
    },
  }
}

async function reasonOf(
  exposed: ExposedFunction | undefined,
  { module, name, args, reference }: RpcCall,
): Promise<Term> {
  if (exposed === undefined) {
    const stacktrace = [tuple(atom(module), atom(name), [...args], [])]
    if (reference === undefined) return tuple(atom('undef'), stacktrace)
    return tuple(reference, atom('error'), atom('undef'), stacktrace)
  }
  const value = (await exposed(...args)) ?? atom('ok')
  return reference === undefined ? atom('normal') : tuple(reference, atom('return'), value)
}

/** A JavaScript error as a term for the BEAM: `{javascript, <<"TypeError: …">>}`. */
export function raised(error: unknown): Term {
  // Any value can be thrown. `String` itself throws for an object without a prototype, and that would end this process.
  return tuple(atom('javascript'), binary(error instanceof Error ? String(error) : inspect(error)))
}
