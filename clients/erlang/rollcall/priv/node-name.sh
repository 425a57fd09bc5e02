# Names a node after the address of its machine, unless RELEASE_NODE already has a name with an @. Source this file, or
# embed it in rel/env.sh.eex. It exports RELEASE_NODE and RELEASE_DISTRIBUTION.
# See docs/guides/node-names.md in rollcall.
#
#   node_basename    the part before the @ (default: the name of the Mix release)
#   node_address     the part after the @ (default: an address of this machine)
#   node_proto_dist  the node's -proto_dist, if that is neither in the environment nor in a Mix release's vm.args
#
# A release runs this before every command. So it must never fail, also under `set -eu`, and must not ask DNS, whose
# responses can change. It works in dash, bash and BusyBox ash.
# shellcheck shell=sh

# Debian's slim images have no `ip`, and BusyBox has no `hostname -I`. Only `ip` names the interfaces. Without it, a
# bridge is recognized by its entry in /proc/net, where a route's bytes are reversed.
node_addresses() (
  skip='(lo|br-[0-9a-f]+|(docker|podman|cni|virbr)[-_a-z0-9]*)'
  ip addr | awk -F '[ /]+' -v skip="^$skip(:|@)" '
    /^[0-9]/ { wanted = /[<,]UP/ && $2 !~ skip }
    wanted && /^ +inet/ && !/secondary|temporary/ { print $3 }'
  command -v ip >/dev/null || for ip in $(hostname -I); do
    route=$(echo "$ip" | awk -F . '/[.]/ { printf "%02X%02X%02X", $3, $2, $1 }')
    grep -qE "^$skip\s..$route\s" /proc/net/route && continue
    case $ip in fd*::1) grep -qE "^${ip%%:*}.* $skip$" /proc/net/if_inet6 && continue ;; esac
    echo "$ip"
  done
)

# Only a start warns, so that the output of `rpc` and of probes stays clean.
node_warn() {
  case ${RELEASE_COMMAND:-start} in
    start* | daemon*) echo "rollcall: $*" >&2 ;;
  esac
}

# Prints one address. A private one comes first, and among several the one that /etc/hosts gives the hostname.
node_choose_address() (
  set +e
  all=$(node_addresses 2>/dev/null | grep -vE '^(127\.|169\.254\.|fe80:)' | awk '!seen[$0]++')
  case $node_flags in
    *proto_dist*inet6_*) usable=$(echo "$all" | grep : || echo ::1) ;;
    *proto_dist*) usable=$(echo "$all" | grep -F . || echo 127.0.0.1) ;;
    *) usable=$(echo "$all" | grep -F . || echo "${all:-127.0.0.1}") ;;
  esac
  ranges='^(10|172\.(1[6-9]|2[0-9]|3[01])|192\.168|100\.(6[4-9]|[7-9][0-9]|1[01][0-9]|12[0-7]))\.|^f[cd]'
  private=$(echo "$usable" | grep -E "$ranges")
  candidates=${private:-$usable}
  named=$(grep -sFw "$(uname -n)" /etc/hosts | awk '{ print $1 }' | grep -Fx "$candidates")
  ip=$(echo "${named:-$candidates}" | head -n1)
  others=$(echo "$candidates" | grep -vFx "$ip" | awk '{ printf "%s %s", (NR > 1 ? " or" : ", not"), $0 }')
  advice='To choose, set the environment variable node_address.'
  if [ -z "$private" ]; then
    node_warn "no private address found, so the node name uses $ip$others. $advice"
  elif [ -n "$others" ]; then
    node_warn "several private addresses found. The node name uses $ip$others. $advice"
  fi
  echo "$ip"
)

node_flags=$(sed 's/#.*//' "${RELEASE_VM_ARGS:-${REL_VSN_DIR:-.}/vm.args}" 2>/dev/null) || true
node_flags="$node_flags ${ERL_AFLAGS:-} ${ERL_FLAGS:-} ${ERL_ZFLAGS:-} ${ELIXIR_ERL_OPTIONS:-}"
node_flags="$node_flags ${node_proto_dist:+-proto_dist $node_proto_dist}"

case ${RELEASE_NODE:-} in
  *@*) ;;
  *)
    RELEASE_NODE=${node_basename:-${RELEASE_NAME:-app}}@${node_address:-$(node_choose_address)}
    [ "${RELEASE_DISTRIBUTION:-}" = none ] || RELEASE_DISTRIBUTION=
    ;;
esac

# A host with a dot or a colon needs long names, and any other host needs short ones.
case $RELEASE_NODE in
  *@*[.:]*) RELEASE_DISTRIBUTION=${RELEASE_DISTRIBUTION:-name} ;;
  *) RELEASE_DISTRIBUTION=${RELEASE_DISTRIBUTION:-sname} ;;
esac

# Builds that lose their basenames would form one cluster, in spite of `groupBy`.
if [ "${node_basename:-${RELEASE_NODE%@*}}" != "${RELEASE_NODE%@*}" ]; then
  node_warn "node_basename is $node_basename, but RELEASE_NODE names this node $RELEASE_NODE." \
    "Remove RELEASE_NODE. To keep its host, set node_address=${RELEASE_NODE#*@}."
elif [ "${node_address:-${RELEASE_NODE#*@}}" != "${RELEASE_NODE#*@}" ]; then
  node_warn "node_address is $node_address, but RELEASE_NODE names this node $RELEASE_NODE. Remove one of the two."
fi

# OTP ignores a -proto_dist that is given twice.
case $node_flags in
  *proto_dist*) ;;
  *) case $RELEASE_NODE in *@*:*) export ERL_AFLAGS="${ERL_AFLAGS:-} -proto_dist inet6_tcp" ;; esac ;;
esac
export RELEASE_NODE RELEASE_DISTRIBUTION
