import type { TestContext } from 'node:test'
import { missingPrograms } from '../../../support/programs.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { type Controller, type ControllerOptions, openControlledMesh } from '../controller/controller-mesh.ts'
import type { Peer } from '../erlang.ts'

export const skip = missingPrograms('erl', 'erlc', 'epmd')

/** Starts nodes that are not connected yet, and writes their names into the list that the agents read by default. */
export async function startNodes(t: TestContext, count: number, otp = defaultRelease) {
  const mesh = await openControlledMesh({ otp })
  t.after(() => mesh.end())
  const names = Array.from({ length: count }, (_, index) => `n${index + 1}@127.0.0.1`)
  const nodes = await Promise.all(names.map((name) => mesh.start(name, { otp })))
  await mesh.list(names)
  return { mesh, nodes, names }
}

/** A topology with a static list, and with delays that no test waits for. */
export function listing(nodes: readonly unknown[], policy: object = {}): ControllerOptions {
  return {
    topology: {
      sources: [{ static: { nodes } }],
      policy: { disconnect: 'absent', grace: '1h', confirm: '1h', ...policy },
    },
  }
}

export function sidecarOf({ node }: Pick<Peer, 'node'>, beam: object = {}): ControllerOptions {
  return { name: node, beam: { mode: 'sidecar', ...beam } }
}

/** The URL of an agent that has `agent.listen`. */
export async function urlOf(agent: Controller): Promise<string> {
  return (await agent.emits(undefined, ({ url }) => url !== undefined)).url
}

/** The messages of the findings of `doctor` that have this code. */
export async function findings(agent: Controller, code: string): Promise<string[]> {
  const { checks } = JSON.parse((await agent.run('doctor', '--json')).stdout)
  return checks.filter((check) => check.code === code).map(({ message }) => message)
}

/** Waits for the findings with this code. The status has them from the agent's next round, so later than the log. */
export async function untilFinding(agent: Controller, code: string): Promise<string> {
  let messages: string[] = []
  await until(`doctor to report ${code}`, async () => {
    messages = await findings(agent, code)
    return messages.length > 0
  })
  return messages.join()
}
