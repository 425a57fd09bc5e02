// Stubs of the Hex packages that the README's Gleam example imports, so that its test needs no network. They have only
// what the example uses, with the same types, and the supervisor is OTP's own. GLEAM_LIBRARIES replaces them with the
// real packages.
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

const PACKAGES = ['gleam_stdlib', 'gleam_erlang', 'gleam_otp', 'envoy']

const STUBS: Readonly<Record<string, string>> = {
  'envoy.gleam': `
    @external(erlang, "stubs", "getenv")
    pub fn get(name: String) -> Result(String, Nil)`,
  'gleam/dynamic.gleam': 'pub type Dynamic',
  'gleam/result.gleam': `
    @external(erlang, "stubs", "unwrap")
    pub fn unwrap(result: Result(a, e), default: a) -> a`,
  'gleam/erlang/process.gleam': `
    import gleam/dynamic
    pub type Pid
    pub type ExitReason { Abnormal(dynamic.Dynamic) }
    @external(erlang, "proc_lib", "spawn_link")
    pub fn spawn(run: fn() -> a) -> Pid
    @external(erlang, "stubs", "idle")
    pub fn sleep_forever() -> Nil`,
  'gleam/otp/actor.gleam': `
    import gleam/erlang/process
    pub type Started(a) { Started(process.Pid, a) }
    pub type StartError { InitExited(process.ExitReason) }`,
  'gleam/otp/supervision.gleam': `
    import gleam/otp/actor
    pub type ChildSpecification(a)
    @external(erlang, "stubs", "worker")
    pub fn worker(start: fn() -> Result(actor.Started(a), actor.StartError)) -> ChildSpecification(a)`,
  'gleam/otp/static_supervisor.gleam': `
    import gleam/otp/actor
    import gleam/otp/supervision
    pub type Builder
    pub type Supervisor
    pub type Strategy { OneForOne }
    @external(erlang, "stubs", "new")
    pub fn new(strategy: Strategy) -> Builder
    @external(erlang, "stubs", "add")
    pub fn add(builder: Builder, child: supervision.ChildSpecification(a)) -> Builder
    @external(erlang, "stubs", "start")
    pub fn start(builder: Builder) -> Result(actor.Started(Supervisor), actor.StartError)`,
  'stubs.erl': `
    -module(stubs).
    -compile([export_all, nowarn_export_all]).
    getenv(Name) ->
        case os:getenv(binary_to_list(Name)) of false -> {error, nil}; Value -> {ok, list_to_binary(Value)} end.
    unwrap({ok, Value}, _) -> Value;
    unwrap({error, _}, Default) -> Default.
    idle() -> receive after infinity -> nil end.
    worker(Start) -> #{id => make_ref(), start => {stubs, start_child, [Start]}}.
    new(Strategy) -> {#{strategy => Strategy}, []}.
    add({Flags, Children}, Child) -> {Flags, Children ++ [Child]}.
    init(Builder) -> {ok, Builder}.
    %% As in gleam_otp, a child cannot return ignore, and the caller does not get a child's error.
    start_child(Start) ->
        case Start() of {ok, {started, Pid, _}} -> {ok, Pid}; {error, _} = Error -> Error end.
    start(Builder) ->
        case supervisor:start_link(stubs, Builder) of
            {ok, Pid} -> {ok, {started, Pid, Pid}};
            {error, _} -> {error, {init_failed, <<"shutdown">>}}
        end.`,
}

/** Writes one Gleam package, `libraries`, with all modules that the example imports. */
export async function writeLibraries(directory: string): Promise<void> {
  await writeFiles(directory, { 'gleam.toml': 'name = "libraries"\nversion = "1.0.0"\n' })
  const sources = join(directory, 'src')
  const real = process.env.GLEAM_LIBRARIES
  if (real === undefined) return await writeFiles(sources, STUBS)
  for (const name of PACKAGES) await cp(join(real, name, 'src'), sources, { recursive: true })
}

/** Writes files by their paths in `directory`, and creates the directories. */
export async function writeFiles(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(directory, path)), { recursive: true })
    await writeFile(join(directory, path), text)
  }
}
