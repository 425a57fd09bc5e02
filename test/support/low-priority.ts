// A test file that is started with this module gets only the CPU time that the other tests leave unused.
import { constants, setPriority } from 'node:os'

setPriority(constants.priority.PRIORITY_LOW)
