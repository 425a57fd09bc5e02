/** `Type`, or `Fallback` if `Type` comes from an import that TypeScript could not resolve, which makes it `any`. */
export type Found<Type, Fallback> = [unknown] extends [Type] ? Fallback : Type
