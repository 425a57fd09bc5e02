// The build replaces this module by its value (scripts/bundling.ts). A bundler splits code by module, so the descriptions would otherwise be in the
// chunk with the sources' schemas, which every agent loads.
import { describeSources } from '../../core/config/source-kinds.ts'

/** The description of every built-in source, by kind. */
export const SOURCES = describeSources()
