// The shell lines with which a node finds the address for its name. `init` and `doctor` print them, and
// docs/guides/node-names.md explains them.
//
// A release sources them before every command, so they must never fail, also under `set -eu`, and must not ask DNS,
// whose responses can change. They run in dash, bash and BusyBox ash, and contain no EEx tag. Debian's slim images have
// no `ip`, and BusyBox has no `hostname -I`. Only `ip` names the interfaces: without it, a bridge is recognized by its
// entry in /proc/net, where a route's bytes are reversed. OTP ignores a -proto_dist that is given twice, so the lines
// add one only if they see none.
//
// `init` recognizes these lines in a project by their text. If one changes, it must still recognize the released one.

/** The shell expression for the address, after the lines of {@link addressLines}. */
export const NODE_ADDRESS = '$node_ip'

const LIST_ADDRESSES = `# Sets node_ip to this machine's address. See docs/guides/node-names.md in rollcall.
node_addresses() (
  skip='(lo|br-[0-9a-f]+|(docker|podman|cni|virbr)[-_a-z0-9]*)'
  ip addr | awk -F '[ /]+' -v skip="^$skip(:|@)" '
    /^[0-9]/ { wanted = /[<,]UP/ && $2 !~ skip }
    wanted && /^ +inet/ && !/secondary|temporary/ { print $3 }'
  command -v ip >/dev/null || for ip in $(hostname -I); do
    route=$(echo "$ip" | awk -F . '/[.]/ { printf "%02X%02X%02X", $3, $2, $1 }')
    grep -qE "^$skip\\s..$route\\s" /proc/net/route && continue
    case $ip in fd*::1) grep -qE "^\${ip%%:*}.* $skip$" /proc/net/if_inet6 && continue ;; esac
    echo "$ip"
  done
)`

const READ_FLAGS = `node_flags=$(sed 's/#.*//' "\${RELEASE_VM_ARGS:-\${REL_VSN_DIR:-.}/vm.args}" 2>/dev/null) || true
node_flags="$node_flags \${ERL_AFLAGS:-} \${ERL_FLAGS:-} \${ERL_ZFLAGS:-} \${ELIXIR_ERL_OPTIONS:-}"`

const CHOOSE_ADDRESS = `node_ip=$(
  set +e
  all=$(node_addresses 2>/dev/null | grep -vE '^(127\\.|169\\.254\\.|fe80:)')
  case $node_flags in
    (*proto_dist*inet6_*) usable=$(echo "$all" | grep : || echo ::1) ;;
    (*proto_dist*) usable=$(echo "$all" | grep -F . || echo 127.0.0.1) ;;
    (*) usable=$(echo "$all" | grep -F . || echo "\${all:-127.0.0.1}") ;;
  esac
  named=$(grep -sFw "$(uname -n)" /etc/hosts | awk '{ print $1 }' | grep -Fx "$usable")
  private='^(10|172\\.(1[6-9]|2[0-9]|3[01])|192\\.168|100\\.(6[4-9]|[7-9][0-9]|1[01][0-9]|12[0-7]))\\.|^f[cd]'
  echo "$named" | grep -m1 -E "$private" && exit
  echo "$usable" | grep -m1 -E "$private" && exit
  ip=$(echo "\${named:-$usable}" | head -n1)
  echo "rollcall: no private address found, so the node name uses $ip. See docs/guides/node-names.md." >&2
  echo "$ip"
)
case $node_flags in
  *proto_dist*) ;;
  *) case $node_ip in *:*) export ERL_AFLAGS="\${ERL_AFLAGS:-} -proto_dist inet6_tcp" ;; esac ;;
esac`

/** The lines that set {@link NODE_ADDRESS}. `protocol` is the node's `-proto_dist`, if they cannot see that flag. */
export function addressLines(protocol?: string): string[] {
  const flags = protocol === undefined ? READ_FLAGS : `node_flags='proto_dist ${protocol}'`
  return [LIST_ADDRESSES, flags, CHOOSE_ADDRESS].flatMap((part) => part.split('\n'))
}
