import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'

const PACKAGES: Record<string, string> = {
  erl: 'erlang-base erlang-ssl erlang-public-key erlang-crypto erlang-asn1 erlang-eunit erlang-tools erlang-dev',
  eunit: 'erlang-eunit erlang-dev erlang-inets erlang-ssl',
  elixir: 'elixir',
  named: 'bind9',
  nsupdate: 'bind9-dnsutils',
  dnsdist: 'dnsdist',
  etcd: 'etcd-server',
  openssl: 'openssl',
  ip: 'iproute2',
  nft: 'nftables',
  vde_switch: 'vde-switch',
  wirefilter: 'vde-wirefilter',
  getent: 'libc-bin',
  zsh: 'zsh',
  fish: 'fish',
  go: 'golang-go',
  postgres: 'postgresql',
  pgbouncer: 'pgbouncer',
  promtool: 'prometheus',
  prometheus: 'prometheus',
  'systemd-analyze': 'systemd',
  systemctl: 'systemd',
  'qemu-system-x86_64': 'qemu-system-x86',
  mke2fs: 'e2fsprogs',
  ssh: 'openssh-client',
  unshare: 'util-linux',
  nsenter: 'util-linux',
}
/** Programs without a Debian package. */
const SCRIPTS: Record<string, string> = {
  actionlint: 'go install github.com/rhysd/actionlint/cmd/actionlint@latest',
  consul: '.ci/consul, which has go build it',
  'docker-compose': '.ci/compose',
  gleam: '.ci/gleam',
  'kube-apiserver': '.ci/kubernetes',
  kubectl: '.ci/kubernetes',
  moto_server: "pip install 'moto[server]'",
  'opentelemetry-proto': 'pip install opentelemetry-proto',
  'openapi-typescript': '(cd test/peers && npm ci)',
  pnpm: '(cd test/peers && npm ci)',
  yarn: '(cd test/peers && npm ci)',
  'openapi-python-client': 'pip install openapi-python-client',
  schemathesis: 'pip install schemathesis',
}

/** How to see what is no program. */
const PROBES: Record<string, string> = {
  'opentelemetry-proto': "python3 -c 'import opentelemetry.proto'",
  eunit: "erl -noshell -eval 'halt(length([M || M <- [eunit, httpc, ssl], code:which(M) =:= non_existing]))'",
}

/**
 * Whether to skip a test that needs these programs: `false`, or a line that says what to install. With `PEERS=required` a missing program
 * is an error, so that a skipped test does not look like a success.
 */
export function missingPrograms(...programs: string[]): string | false {
  const missing = programs.filter((program) => !isInstalled(program))
  if (missing.length === 0) return false
  const packages = missing.filter((program) => SCRIPTS[program] === undefined)
  const ways = [
    ...(packages.length === 0 ? [] : [`apt-get install ${packages.map((name) => PACKAGES[name] ?? name).join(' ')}`]),
    ...missing.flatMap((program) => SCRIPTS[program] ?? []),
  ]
  const line = `needs ${missing.join(', ')}: ${ways.join(', ')}`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

const POSTGRES = '/usr/lib/postgresql'
/** The directory with the programs of the newest PostgreSQL. Debian has none of them in PATH. */
export const postgresPrograms = existsSync(POSTGRES) ? `${POSTGRES}/${readdirSync(POSTGRES).sort().at(-1)}/bin` : ''

// Some programs are packages of npm.
const PLACES = [
  process.env.PATH,
  '/usr/sbin:/sbin',
  postgresPrograms,
  `${import.meta.dirname}/../peers/node_modules/.bin`,
].join(':')

function isInstalled(program: string): boolean {
  try {
    execFileSync('sh', ['-c', PROBES[program] ?? `command -v ${program}`], {
      stdio: 'ignore',
      env: { ...process.env, PATH: PLACES },
    })
    return true
  } catch {
    return false
  }
}
