/**
 * The type of a member that was added to an exported type after a release. Declare it as optional: `since?: Added<number>`.
 *
 * Programs for the earlier release build objects without the member, and programs for the later one read it without a check for
 * `undefined`. Only `any` lets both compile, so `_Value` merely documents the type. A member that no release has required yet needs none
 * of this: make it a plain optional one.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- see above
export type Added<_Value> = any

/** `Type`, in which each of `Names` is an optional {@link Added} member. */
export type WithAdded<Type, Names extends keyof Type> = Omit<Type, Names> & {
  readonly [Name in Names]?: Added<Type[Name]>
}
