import { testStories } from '../../support/stories.ts'
import { runStory } from './story.ts'

testStories(new URL('stories/', import.meta.url), runStory)
