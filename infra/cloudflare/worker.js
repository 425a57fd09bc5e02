import { createWorker } from 'rollcall/functions/worker'
// check.js writes this file from rollcall.yaml.
import config from './.wrangler/rollcall.json'

export { RegistryObject } from 'rollcall/functions/worker'
export default createWorker({ config })
