/** A generated fault that no test finds, and the reason why it stays so. */
export interface Accepted {
  /** The line that `npm run test:mutants` prints for it. */
  readonly wrong: string
  /** `equivalent: …` if nobody can see a difference, else why a test would cost more than it gives. */
  readonly why: string
}

/** The faults that the command does not test. If the code changes, its entry no longer fits, and the fault is tested again. */
export const accepted: readonly Accepted[] = [
  {
    wrong:
      'beam/etf/atom.ts slotOf: if (size > 8) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(last - 4, [true => false]), 0x9e3779b1)',
    why: 'equivalent: the hash only chooses a place in a cache, and the atom there is compared byte by byte',
  },
  {
    wrong:
      'beam/epmd/names.ts createEpmdNames.nextCreation: creation = creation >= 0xffffffff ? [4 => 40] : Math.max(4, creation + 1)',
    why: 'equivalent: every number from 4 on is a valid creation',
  },
  {
    wrong: 'runtime/with-timeout.ts errorOf: if ([signal.reason === FINISHED => false]) return FINISHED',
    why: 'equivalent: nobody reads this error; it only costs less than a new one',
  },
  {
    wrong: 'agent/plugins/kubernetes/plugin.ts followFrom: let waitMs = [0 => 1]',
    why: 'equivalent: the wait after a failure is at least 800 ms in any case',
  },
  {
    wrong: 'agent/plugins/gossip/libcluster.ts termOf: if ([error instanceof RollcallError => true]) return undefined',
    why: 'equivalent: the decoder throws no other error, unless it has a bug',
  },
  {
    wrong:
      'runtime/dns/exchange.ts isResponseTo: const differs = (byte: number, index: number) => lower(byte) !== lower(datagram[index] ?? -[1 => 10])',
    why: 'equivalent: no byte is negative',
  },
  {
    wrong: 'beam/socket.ts createFrameReader.take: chunks = [rest.length === 0 => false] ? [] : [rest]',
    why: 'equivalent: an empty chunk adds nothing',
  },
  {
    wrong:
      'beam/epmd/client.ts registeredNames: const isWhole = reply.length === 4 || (reply.length [> => >=] 4 && reply.at(-1) === NEWLINE)',
    why: 'equivalent: the condition before it covers a length of 4',
  },
  {
    wrong:
      "agent/plugins/kubernetes/reflector.ts watchOnce: if (idleLimitMs() <= [0 => 1]) return 'watch silent for too long, listing again'",
    why: 'equivalent: it lists again a millisecond earlier, after minutes of silence',
  },
  {
    wrong:
      "functions/cache/cached-source.ts createCachedSource: const isTooOld = last?.outcome === 'failed' && cached !== undefined && now() - cached.at [> => >=] config.policy.stale",
    why: 'equivalent: a response is too old a millisecond earlier, after minutes',
  },
  {
    wrong:
      'functions/registry/quota.ts createQuota.refusal: bytes > SMALL_BYTES ? Math.min((maxMembers - entries.size) * SMALL_BYTES, MAX_REGISTERED_BYTES / 2) : [0 => 1]',
    why: 'a byte of five million: no store and no node is so exact',
  },
  {
    wrong:
      'agent/plugins/consul/source.ts queryHealth: timeoutMs: timeout + Math.ceil((since?.waitMs ?? [0 => 1]) * SPREAD),',
    why: 'equivalent: a request may take a millisecond more',
  },
  {
    wrong:
      'clients/typescript/lease.ts createLeaseKeeper.noteFailure: const { code, message, retryAfterMs = [0 => 1] } = describeError(error)',
    why: 'equivalent: after a failure the node registers again a millisecond later',
  },
  {
    wrong:
      'sources/aws/ec2.ts createEc2Source.ownValue: if (known !== undefined && age [>= => >] 0 && age < TAG_TTL_MS) return known.value',
    why: 'equivalent: two lookups in one millisecond make one more request',
  },
  {
    wrong: 'beam/socket.ts createFrameReader: let received = [0 => 1]',
    why: 'equivalent: callers only see whether the number has changed',
  },
  {
    wrong:
      'beam/links.ts createLinks.admit: if (dials.get(name)?.introduced === true && self.name [> => >=] name) return false',
    why: 'equivalent: the names of two nodes differ',
  },
  {
    wrong: 'beam/node.ts createNode: let refs = [0 => 1]',
    why: 'equivalent: the first reference may have any number',
  },
  {
    wrong: 'agent/plugins/gossip/plugin.ts createListener: let wasReceiving = [true => false]',
    why: 'equivalent: the first heartbeat sets it before anything reads it',
  },
  {
    wrong: 'functions/stores/postgres.ts shareConnection.run: [signal.throwIfAborted() => ;]',
    why: 'equivalent: the database runs a query whose result is unused',
  },
  {
    wrong:
      "runtime/dns/exchange.ts readResolvConf: if ([error instanceof Error && 'code' in error && error.code === 'ENOENT' => true]) return ''",
    why: 'a test would need a machine whose /etc/resolv.conf cannot be read',
  },
  {
    wrong:
      'functions/server/reloadable-app.ts createHostCheck: if ([host !== admitted => true]) refuseForeignHost(host)',
    why: 'equivalent: the check of a known name only costs time',
  },
  {
    wrong:
      'functions/cache/listening-source.ts createListeningSource: if ([latest === undefined => false]) await Promise.race([first.promise, listening])',
    why: 'equivalent: the promise has been resolved since the source was heard',
  },
  {
    wrong: "agent/server/control-socket.ts serveControl: if ([code === 'EADDRINUSE' => false]) throw running(path)",
    why: 'a test would need two agents that make the socket in the same millisecond',
  },
  {
    wrong:
      'agent/plugins/gossip/plugin.ts createListener.receive: if (now() - allowedAt [>= => >] options.heartbeat) [allowance, allowedAt] = [MAX_DATAGRAMS, now()]',
    why: 'equivalent: the allowance is renewed a millisecond later',
  },
  {
    wrong:
      'sources/shared/heartbeats.ts followHeartbeats: if ([!hasChanged => true]) await clock.sleep(Math.min(waitMs, dueAt - clock.now()), woken.signal)',
    why: 'equivalent: after a change the signal has been aborted, and the sleep ends at once',
  },
  {
    wrong: 'beam/epmd/registration.ts closed: if ([socket.closed => false]) return',
    why: 'a test would need a socket that closes between two steps of one turn',
  },
  {
    wrong: 'functions/stores/sqlite.ts loadSqlite: [process.emitWarning = () => {} => ;]',
    why: 'equivalent on Node 24, which gives no such warning; on Node 22 test/package/everywhere.world.test.ts fails',
  },
  {
    wrong:
      "cli/config/schema.ts annotateChildren: const inner = (each: JsonSchema | boolean) => ([typeof each === 'object' => true] ? annotateChildren(each, path, ofText) : each)",
    why: 'equivalent: no schema of the config has a boolean there',
  },
]
