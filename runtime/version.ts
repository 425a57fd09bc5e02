/** The version of this package. It repeats package.json, which has another relative path after the build. A test compares the two. */
export const VERSION = '0.9.0'
