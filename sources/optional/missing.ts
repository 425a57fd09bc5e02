// `pg` and the AWS clients are optional packages. Each has a loader in this directory, which imports it on first use.
import { RollcallError } from '../../core/common/error.ts'

/**
 * Creates the `catch` for the import of a package that a user may not have installed. It throws `no_package`, or the error of the package.
 * Write the `catch` directly after the import, or esbuild stops at a missing package. Give each import its own file, or a bundle has them all.
 */
export function explainMissing(name: string): (cause: NodeJS.ErrnoException) => never {
  return (cause) => {
    // Vite replaces a missing package by a module that throws this text.
    if (cause.code !== 'ERR_MODULE_NOT_FOUND' && !cause.message.startsWith(`Could not resolve "${name}`)) throw cause
    const message = `The package ${name} is not installed. Run npm install ${name} where rollcall is installed.`
    throw new RollcallError('no_package', message, { cause })
  }
}
