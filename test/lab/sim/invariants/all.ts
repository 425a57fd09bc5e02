import type { Invariant } from '../invariant.ts'
import { believedCuts } from './believed-cuts.ts'
import { bootsSynced } from './boots-synced.ts'
import { boundedState } from './bounded-state.ts'
import { converges } from './converges.ts'
import { cutRate } from './cut-rate.ts'
import { dialRate } from './dial-rate.ts'
import { keepsLinks } from './keeps-links.ts'
import { leavesNothing } from './leaves-nothing.ts'
import { noBusyLoop } from './no-busy-loop.ts'
import { noRedial } from './no-redial.ts'
import { obeys } from './obeys.ts'
import { oneMesh } from './one-mesh.ts'
import { planned } from './planned.ts'
import { rates } from './rates.ts'
import { readersAgree } from './readers-agree.ts'
import { recovers } from './recovers.ts'
import { removalsDone } from './removals-done.ts'
import { silentSources } from './silent-sources.ts'
import { trueMembers } from './true-members.ts'
import { trueReports } from './true-reports.ts'
import { turns } from './turns.ts'

/** What must hold in every run of rollcall, (a) to (u). */
export const invariants: readonly Invariant[] = [
  believedCuts,
  silentSources,
  converges,
  removalsDone,
  recovers,
  noRedial,
  dialRate,
  oneMesh,
  boundedState,
  planned,
  cutRate,
  trueMembers,
  rates,
  turns,
  keepsLinks,
  noBusyLoop,
  readersAgree,
  obeys,
  trueReports,
  bootsSynced,
  leavesNothing,
]
