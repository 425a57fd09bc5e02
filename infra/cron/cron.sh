#!/bin/sh
# Registers this node with a discovery function for three minutes, and connects it to its cluster. It prints nothing if all is well.
# Run it each minute in the directory of an Elixir release, where it keeps the last plan. See docs/guides/scheduled.md.
#   ROLLCALL_URL, ROLLCALL_TOKEN  the discovery function
#   SELF                          the name of the node
#   REGISTER=no                   for a topology without a registry
set -eu
topology="${ROLLCALL_URL%/}/v1/topologies/web"

# Saves the response in response.txt, or prints the error. The token goes through stdin, because other users can read a command line.
call() {
  : >response.txt
  printf 'Authorization: Bearer %s\n' "$ROLLCALL_TOKEN" |
    curl --fail-with-body -sS -m 10 -H @- -H 'Accept: text/plain' -o response.txt "$@" && return
  cat response.txt
  return 1
}

peers() { bin/app rpc 'IO.puts(Enum.map_join(Node.list(), ",", &inspect(to_string(&1))))'; }

# This fails if the node is down, so a dead node is not registered.
connected=$(peers)
if [ "${REGISTER:-yes}" != no ]; then
  # Each start of the node needs its own id, because the registry refuses one that has deregistered.
  creation=$(bin/app rpc 'IO.puts(:erlang.system_info(:creation))')
  call -X PUT "$topology/members/$SELF" -d "{\"id\":\"cron-$creation\",\"ttlMs\":180000}"
fi

touch plan.txt # the last plan holds the state for the next
state=$(sed -n 's/^state //p' plan.txt)
printf '{"self":"%s","connected":[%s],"state":%s}' "$SELF" "$connected" "${state:-null}" >request.json
if ! call "$topology/plan" --data-binary @request.json; then
  if grep -q '^bad_state ' response.txt; then rm plan.txt; fi # start over
  exit 1
fi
mv response.txt plan.txt

while read -r action node _; do
  case $action in
    connect) # Base64 keeps an untrusted name from becoming code
      name=$(printf %s "$node" | base64 | tr -d '\n')
      bin/app rpc "Node.connect(String.to_atom(Base.decode64!(\"$name\")))" </dev/null >/dev/null ;;
    leave) bin/app rpc ':global.disconnect()' </dev/null >/dev/null ;;
  esac
done <plan.txt

if grep '^source [^ ]* failed' plan.txt; then
  echo "The discovery function cannot query this source, so new nodes may be missed. See its log."
  exit 1
fi
if grep -q '^formed no' plan.txt && [ -z "$(peers)" ]; then
  echo "$SELF is connected to no other node. Check the cookie, and that it can reach the other nodes."
  exit 1
fi
