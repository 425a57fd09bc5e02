/** A sentence that says what to do, and the lines that belong to it. Commands and code are indented by two spaces. */
export type Step = readonly string[]

/** The steps as a numbered list, with an empty line before each. An empty step is left out. */
export function numberSteps(steps: readonly Step[]): string[] {
  return steps
    .filter((step) => step.length > 0)
    .flatMap(([first, ...rest], index) => {
      const number = `${index + 1}. `
      return ['', `${number}${first}`, ...rest.map((line) => ' '.repeat(number.length) + line)]
    })
}
