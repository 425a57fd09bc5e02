// The package entry `rollcall/deploy`: the checks that the folders of `rollcall init worker` and `rollcall init lambda` run before each deployment.
export type { DeployedSource } from './lambda-limits.ts'
export { type Deployment, OWN_TABLE, readDeployment, readScheduled } from './lambda.ts'
export { checkWorker, type WorkerSettings } from './worker.ts'
