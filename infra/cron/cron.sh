#!/bin/sh
# Registers this node with a discovery function for three minutes, and connects it to its cluster.
# It prints nothing if all is well. Otherwise it exits with 1, which is all that a scheduler sees.
# Run it each minute in the directory of an Elixir release, where it keeps its state. See docs/guides/scheduled.md.
#   ROLLCALL_URL, ROLLCALL_TOKEN  the discovery function
#   SELF                          the name of the node
#   REGISTER=no                   for a topology without a registry
set -euf
topology="${ROLLCALL_URL%/}/v1/topologies/web"
status=0

# Prints an error, and goes on: the node must still be connected, and the state saved.
report() {
  echo "$1"
  status=1
}

# Saves the response in response.txt, or prints the error. The token goes through stdin, because other users can read a command line.
call() {
  : >response.txt
  printf 'Authorization: Bearer %s\n' "$ROLLCALL_TOKEN" |
    curl --fail-with-body -sS -m 10 -H @- -H 'Accept: text/plain' -o response.txt "$@" && return
  cat response.txt
  return 1
}

peers() { bin/app rpc 'IO.puts(Enum.map_join(Node.list(), ",", &inspect(to_string(&1))))'; }

# Prints an Elixir expression for a name. Base64 keeps an untrusted name from becoming code.
literal() { printf 'Base.decode64!("%s")' "$(printf %s "$1" | base64 | tr -d '\n')"; }

# Prints how many of these nodes may be running. A node has stopped if its epmd refuses connections or lacks its name.
count_running() {
  bin/app rpc "$(literal "$1")"' |> String.split() |> Task.async_stream(fn node ->
    [name, host] = node |> String.split("@") |> Enum.map(&to_charlist/1)
    port = String.to_integer(System.get_env("ERL_EPMD_PORT", "4369"))
    case :erl_epmd.names(host) do
      {:ok, names} -> not List.keymember?(names, name, 0)
      _ -> :gen_tcp.connect(host, port, []) == {:error, :econnrefused}
    end
  end, max_concurrency: 100, timeout: 2000, on_timeout: :kill_task) |> Enum.count(&(&1 != {:ok, true})) |> IO.puts()'
}

# Prints those of the nodes that the sources still list. A list that is incomplete or lacks this node excuses none.
still_listed() {
  if call "$topology/members" >/dev/null && grep -qx 'outcome complete' response.txt && is_listed "$SELF"; then
    for node in $1; do if is_listed "$node"; then echo "$node"; fi; done
  else
    echo "$1"
  fi
}

lists_nobody() { call "$topology/members" >/dev/null 2>&1 && ! grep -q '^member ' response.txt; }

is_listed() { grep -qF "member $1 " response.txt; }

# This fails if the node is down, so a dead node is not registered.
connected=$(peers)
if [ "${REGISTER:-yes}" != no ]; then
  # Each start of the node needs its own id, because the registry refuses one that has deregistered.
  creation=$(bin/app rpc 'IO.puts(:erlang.system_info(:creation))')
  call -X PUT "$topology/members/$SELF" -d "{\"id\":\"cron-$creation\",\"ttlMs\":180000}"
  ttl=$(sed -n 's/^ttl //p' response.txt)
  if [ "${ttl:-180000}" -le 60000 ]; then
    report "The lease of $SELF ends before the next run. Set the ttl of the function's registry to 3m."
  fi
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
    connect) bin/app rpc "Node.connect(String.to_atom($(literal "$node")))" </dev/null >/dev/null ;;
    leave) bin/app rpc ':global.disconnect()' </dev/null >/dev/null ;;
  esac
done <plan.txt

if grep '^source [^ ]* failed' plan.txt; then
  echo "The discovery function cannot query this source, so new nodes may be missed. See its log."
  exit 1
fi

if grep -qx container plan.txt; then
  report "$SELF is outside the topology's hosts, and is named after its container. Use the naming script: docs/guides/node-names.md."
  if grep -qx peers plan.txt; then exit 1; fi
elif grep -q '^outside ' plan.txt; then
  advice=$(sed -n 's/^wildcard \(.*\)/this line under hosts: - "\1"/p' plan.txt)
  general="your subnet's range under hosts, or for a host name, a wildcard in a domain of your own."
  report "$SELF is outside the topology's hosts. In the function's config, add ${advice:-$general}"
  if grep -qx peers plan.txt; then exit 1; fi
fi

if grep -qE '^(connect|leave|formed no)' plan.txt; then connected=$(peers); fi
wanted=$(sed -n 's/^peers //p' plan.txt)

# A new node can be unlisted for a moment, so the first run is quiet. With minPeers: 0, an empty list is intended.
if [ -z "$wanted" ] && [ -n "$state" ] && ! grep -q '^policy 0 ' plan.txt && lists_nobody; then
  report "The sources list no node. rollcall status --url gives each source's reason."
fi

# seen.txt has the peers that were once connected. Only those can be lost, unlike a listed host that has never run.
touch seen.txt
seen='' lost='' reached=1
for node in $wanted; do
  case $connected in
    *"\"$node\""*) seen="$seen $node" reached=$((reached + 1)) ;;
    *) if grep -qF " $node " seen.txt; then lost="$lost $node"; fi ;;
  esac
done
echo "$seen$lost " >seen.txt

# After a scale-down to one node the source is suspect, so plans keep the other nodes for a while.
is_last() {
  [ -n "$wanted" ] && grep -q '^policy - ' plan.txt &&
    [ -z "$(still_listed "$wanted")" ] && [ "$(count_running "$wanted")" = 0 ]
}

if grep -q '^formed no' plan.txt && [ -z "$connected" ] && ! is_last; then
  echo "$SELF is connected to no other node. Check the cookie, and that it can reach the other nodes."
  exit 1
fi
if [ "$(echo "$lost" | wc -w)" -gt "$reached" ]; then
  running=$(count_running "$(still_listed "$lost")")
  if [ "$running" -gt "$reached" ]; then
    report "$SELF has lost most of its cluster:$lost. Check that it can reach these nodes."
  fi
fi
exit "$status"
