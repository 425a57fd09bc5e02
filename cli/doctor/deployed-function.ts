// The `function` checks of doctor: the health that a deployed discovery function reports. They give only warnings,
// because the exit code of doctor is about the config, and a script may run it before the first deployment.
import type { HealthDocument } from '../../core/protocol/verdict-documents.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionUrl, readHealths } from '../remote/function-health.ts'
import { type CheckResult, passed, warned } from './check.ts'

const MAX_REASONS = 10

/** Asks the function at this URL. `origin` is the flag or the variable that has it. */
export async function checkDeployedFunction(url: string, origin: string): Promise<CheckResult[]> {
  try {
    const target = parseFunctionUrl(url, origin)
    const healths = await readHealths(target)
    // The variable may still be that of another environment.
    return [passed(`${target.url} (${origin}) responds`), ...healths.flatMap(describeHealth)]
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return [warned(`The nodes were not checked. ${error.message}`, error.code)]
  }
}

function describeHealth({ topology, status, message, reasons }: HealthDocument): CheckResult[] {
  if (status === 'connected') return [passed(`${topology} is connected: ${message}`)]
  return reasons
    .slice(0, MAX_REASONS)
    .map((reason) => warned(`${topology} is ${status}: ${reason.message}`, reason.code))
}
