#!/bin/sh
# Starts a discovery function and three nodes of the app on this machine. Ctrl-C stops them all.
set -eu

port=${PORT:-8787}
export ROLLCALL_URL="http://127.0.0.1:$port"
cookie=$(node --print 'crypto.randomUUID()')
mix compile

pids=
trap 'kill $pids 2>/dev/null; wait' EXIT
trap 'exit 130' INT TERM

node_modules/.bin/rollcall serve --port "$port" &
function=$!
pids=$function
until node -e 'fetch(process.env.ROLLCALL_URL).catch(() => process.exit(1))'; do
  kill -0 "$function" 2>/dev/null || exit 1
done

for name in a b c; do
  # +Bi: the nodes ignore Ctrl-C, and shut down gracefully when this script stops them.
  elixir --name "$name@127.0.0.1" --cookie "$cookie" --erl +Bi -S mix run --no-compile --no-halt &
  pids="$pids $!"
done
echo "The status page is at $ROLLCALL_URL/"
wait
