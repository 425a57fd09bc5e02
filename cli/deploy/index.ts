// The package entry `rollcall/deploy`: the checks that the projects from `rollcall init worker` and `rollcall init lambda` run before each
// deployment. They catch a config error before it turns into a function that responds to every request with 503.
export type { DeployedSource } from './lambda-limits.ts'
export { type Deployment, OWN_TABLE, readDeployment, readScheduled } from './lambda.ts'
export { checkWorker, readWorkerConfig, type WorkerSettings } from './worker.ts'
