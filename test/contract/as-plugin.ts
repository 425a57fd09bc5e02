// Runs the source contract on a built-in plugin that is loaded as a user's plugin is: from a file in the config.
import { loadCustomSource } from '../../agent/plugins/custom.ts'
import { createGossipPlugin } from '../../agent/plugins/gossip/plugin.ts'
import { createKubernetesPlugin } from '../../agent/plugins/kubernetes/plugin.ts'
import { rancherPlugin } from '../../agent/plugins/rancher/plugin.ts'
import { parseConfig } from '../../core/config/config.ts'
import { lend } from '../support/lent-plugin.ts'
import { HANG_MS } from '../support/until.ts'

const PLUGINS = {
  gossip: () => createGossipPlugin(),
  kubernetes: (clock) => createKubernetesPlugin(clock && { clock }),
  rancher: () => rancherPlugin,
}

/** The options for a second run of the contract. Undefined unless the source is a built-in plugin. */
export function asUsersPlugin({ name, kind }) {
  if (!(kind in PLUGINS)) return undefined
  const path = lend(undefined)
  let config

  async function load(clock) {
    lend(PLUGINS[kind](clock))
    return await loadCustomSource(config)
  }

  async function parse(given) {
    // A busy machine can exceed the default timeout.
    const options = kind === 'rancher' ? { timeout: `${HANG_MS}ms`, ...given } : given
    const raw = { topologies: { web: { sources: [{ [path]: options }] } } }
    const origin = { file: 'rollcall.yaml', env: {} }
    config = parseConfig(raw, origin).topologies.web.sources[0]
    // A plugin's options are checked when it is loaded.
    await load()
    return config.options
  }

  return { name: `${name} (loaded as a user's plugin)`, kind: path, load, parse }
}
