import { cp, mkdir, readdir, readFile, stat } from 'node:fs/promises'
import { basename, join, matchesGlob, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run } from './installed.ts'

const CONTEXT = fileURLToPath(new URL('../..', import.meta.url))
const DOCKERFILE = join(CONTEXT, 'infra/docker/Dockerfile')

/** The result of a Dockerfile. A directory stands in for the root file system. */
export interface Image {
  readonly root: string
  /** The working directory of its program, as a path on this machine. */
  readonly workdir: string
  readonly env: Readonly<Record<string, string>>
  readonly entrypoint: readonly string[]
  readonly command: readonly string[]
}

/**
 * Runs the instructions of infra/docker/Dockerfile without Docker. Each stage is a directory below `top`, and absolute paths are inside that
 * directory. The base image is this machine, with the Node in `bin`. Throws at an unknown instruction.
 */
export async function replayDockerfile(top: string, bin: string): Promise<Image> {
  const stages = new Map<string, string>()
  let image: Image | undefined
  const text = (await readFile(DOCKERFILE, 'utf8')).replace(/^#.*\n/gm, '').replace(/\\\n/g, ' ')
  for (const line of text.split('\n').filter(Boolean)) {
    const [, instruction = '', rest = ''] = /^(\w+)\s+(.*)$/.exec(line) ?? []
    if (instruction === 'FROM') {
      const [, name = 'last'] = / AS (\w+)$/.exec(rest) ?? []
      const root = join(top, name)
      stages.set(name, root)
      for (const directory of ['tmp', 'usr/local/bin']) await mkdir(join(root, directory), { recursive: true })
      image = { root, workdir: root, env: {}, entrypoint: [], command: [] }
      continue
    }
    if (image === undefined) throw new Error(`The Dockerfile must start with FROM, but starts with: ${line}`)
    image = { ...image, ...(await execute(image, { instruction, rest, stages, bin })) }
  }
  if (image === undefined) throw new Error('The Dockerfile has no stage.')
  return image
}

async function execute(
  { root, workdir, env }: Image,
  { instruction, rest, stages, bin }: { instruction: string; rest: string; stages: Map<string, string>; bin: string },
): Promise<Partial<Image>> {
  switch (instruction) {
    case 'WORKDIR':
      await mkdir(join(root, rest), { recursive: true })
      return { workdir: join(root, rest) }
    case 'COPY': {
      const [, stage, paths = ''] = /^(?:--from=(\w+) )?(?:--chown=\S+ )?(.*)$/.exec(rest) ?? []
      const given = paths.split(/\s+/)
      const target = given.pop() ?? ''
      const to = target.startsWith('/') ? join(root, target) : resolve(workdir, target)
      const from = stage === undefined ? CONTEXT : (stages.get(stage) ?? '')
      const isIgnored = stage === undefined ? await readIgnored() : () => false
      for (const path of given) await copy(join(from, path), { to, isInto: target.endsWith('/'), isIgnored })
      return {}
    }
    case 'RUN': {
      const script = rest.replace(/(?<=\s)\/(?=\w)/g, `${root}/`)
      await run(['sh', '-ec', script], { cwd: workdir, bin })
      return {}
    }
    case 'ENV': {
      const [name = '', value = ''] = rest.split('=')
      return { env: { ...env, [name]: value } }
    }
    case 'USER':
      return {}
    case 'ENTRYPOINT':
      return { entrypoint: JSON.parse(rest) as string[] }
    case 'CMD':
      return { command: JSON.parse(rest) as string[] }
    default:
      throw new Error(`Cannot replay the Dockerfile instruction ${instruction}.`)
  }
}

interface CopyOptions {
  readonly to: string
  /** Whether the target is a directory into which the file is copied. */
  readonly isInto: boolean
  readonly isIgnored: (path: string) => boolean
}

/** For a directory, only its content is copied, as in Docker. */
async function copy(from: string, { to, isInto, isIgnored }: CopyOptions): Promise<void> {
  const options = { recursive: true, verbatimSymlinks: true, filter: (path: string) => !isIgnored(path) }
  if ((await stat(from)).isFile()) return await cp(from, isInto ? join(to, basename(from)) : to, options)
  await mkdir(to, { recursive: true })
  for (const name of await readdir(from)) await cp(join(from, name), join(to, name), options)
}

async function readIgnored(): Promise<(path: string) => boolean> {
  const lines = (await readFile(`${DOCKERFILE}.dockerignore`, 'utf8')).split('\n')
  const patterns = lines.filter((line) => line !== '' && !line.startsWith('#'))
  return (path) => patterns.some((pattern) => matchesGlob(relative(CONTEXT, path), pattern))
}
