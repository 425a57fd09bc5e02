import { testStories } from '../../support/stories.ts'
import { runStory } from './story.ts'

testStories(new URL('../../../docs/design/stories/', import.meta.url), runStory)
