#!/bin/sh
# Starts a discovery function and three Erlang nodes that know nothing of rollcall. Then it does what cron would do on
# three machines: it runs `rollcall once` for each node, once a minute. Ctrl-C stops them all.
set -eu

if ! command -v erl >/dev/null; then
  echo 'This example needs Erlang/OTP 25.1 or later. Install it, so that erl is in PATH.' >&2
  exit 1
fi

port=${PORT:-8789}
export ROLLCALL_URL="http://127.0.0.1:$port"
RELEASE_COOKIE=$(node --print 'crypto.randomUUID()')
export RELEASE_COOKIE
names='one two three'
states=$(mktemp -d)

pids=
trap 'kill $pids 2>/dev/null; wait; rm -r "$states"' EXIT
trap 'exit 130' INT TERM

# Waits until a command succeeds. Fails if the process that was started last ends before that.
wait_for() {
  until "$@"; do
    kill -0 "$!" 2>/dev/null || exit 1
    sleep 0.1
  done
}

node_modules/.bin/rollcall serve --config function.yaml --port "$port" >/dev/null &
pids=$!
wait_for node -e 'fetch(process.env.ROLLCALL_URL).catch(() => process.exit(1))'

for name in $names; do
  # +Bi: the nodes ignore Ctrl-C, and shut down gracefully when this script stops them.
  STARTED="$states/$name.started" erl +Bi -noinput -kernel logger_level warning \
    -name "$name@127.0.0.1" -setcookie "$RELEASE_COOKIE" -eval '
    Print = fun Print() ->
      io:format("~s: peers [~s]~n", [node(), lists:join(" ", [atom_to_list(Peer) || Peer <- lists:sort(nodes())])]),
      receive {nodeup, _} -> Print() end
    end,
    spawn(fun() -> net_kernel:monitor_nodes(true), file:write_file(os:getenv("STARTED"), ""), Print() end).' &
  pids="$pids $!"
  wait_for test -e "$states/$name.started"
done

while true; do
  for name in $names; do
    echo "Running the job of $name@127.0.0.1"
    # As under cron, a failed run prints its error, and the next one still starts.
    RELEASE_NODE="$name@127.0.0.1" node_modules/.bin/rollcall once --state "$states/$name.json" || true
  done
  echo "The jobs run again in a minute. The status page is at $ROLLCALL_URL/, and Ctrl-C stops everything."
  sleep 60
done
