// The lease store in DynamoDB. It uses optimistic concurrency: read the item, decide, write on the condition that the item is unchanged, and retry
// with backoff on a conflict.
import type {
  AttributeValue,
  DeleteItemCommandInput,
  GetItemCommandInput,
  PutItemCommandInput,
  QueryCommandInput,
  TransactWriteItemsCommandInput,
} from '@aws-sdk/client-dynamodb'
import { RollcallError } from '../../core/common/error.ts'
import {
  isClockDue,
  isDeletable,
  keptMs,
  type Lease,
  type LeaseChange,
  type RegistryClock,
  startClock,
} from '../../core/registry/lease.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import { type AwsCall, type AwsConfig, createAwsService } from '../../sources/aws/service.ts'
import { loadDynamodb } from '../../sources/optional/dynamodb.ts'
import { createSweep } from './dynamodb-sweep.ts'
import { BRIEF_ATTEMPTS, RETRY_FRACTION, withRetries } from './retry.ts'
import { CLOCK, createRowReader, unavailable } from './row.ts'
import { type OpenStore, type StoreOptions } from './store.ts'

type Item = Record<string, AttributeValue>
type Abort = { abortSignal: AbortSignal }
type DynamodbClient = Awaited<ReturnType<typeof open>>
type Call = <Output>(request: AwsCall<DynamodbClient, Output>, signal: AbortSignal) => Promise<Output>

// The pause after throttling has outlasted the retries. DynamoDB grants its capacity per second.
const THROTTLED_MS = 1_000
// How long after its last use DynamoDB may delete a lease, in s. Outages extend leases, so it must outlast several.
const KEEP_S = 3_600
// The errors of an attempt if another writer was faster.
const CONFLICT = /^(ConditionalCheckFailed|TransactionCanceled|TransactionConflict|TransactionInProgress)Exception$/

/**
 * Opens a store in a DynamoDB table, which any number of instances can share. The table has an item for each node and
 * one for the topology's clock. Each instance uses its own time. The store needs the permissions dynamodb:Query,
 * dynamodb:GetItem and dynamodb:PutItem on the table, and dynamodb:DeleteItem to delete former nodes. `read` rejects
 * with the same codes as the AWS sources, `change` with `store_unavailable`.
 */
export const openDynamodbStore: OpenStore = async (given) => {
  const { topology, options, context, timeoutMs } = given
  const { table: TableName = '', ttl: ttlMs } = options
  const { now } = context
  const reader = createRowReader(given)
  const sweep = createSweep(given)
  const call = createCall(given)
  // A refusal discards the client and its credentials, so deletions have their own.
  const callToDelete = createCall(given)
  const keyOf = (node: string) => ({ topology: { S: topology }, node: { S: node } })

  /** Reads the JSON value of an item. */
  async function get(node: string, signal: AbortSignal): Promise<string | undefined> {
    const input = { TableName, Key: keyOf(node), ConsistentRead: true }
    const { Item } = await call({ operation: 'GetItem', send: (client, abort) => client.get(input, abort) }, signal)
    return Item?.['value']?.S
  }

  function putOf(node: string, value: Lease | RegistryClock, { text: before, expires }: PutOptions) {
    const Item = {
      ...keyOf(node),
      value: { S: JSON.stringify(value) },
      ...(expires !== undefined && { expires: { N: String(expires) } }),
    }
    return { TableName, Item, ...ifUnchanged(before) }
  }

  async function attempt(
    node: string,
    decide: (current: Lease | undefined, clock: RegistryClock) => LeaseChange,
    signal: AbortSignal,
  ): Promise<LeaseChange> {
    const [text, clockText] = await Promise.all([get(node, signal), get(CLOCK, signal)])
    const clock = reader.clock(clockText)
    const change = decide(reader.lease(node, text), clock ?? startClock(now()))
    if (change.write === undefined) return change
    const { lease } = change.write
    const expires = Math.ceil((lease.expiresAt + keptMs(lease)) / 1_000) + KEEP_S
    const put = putOf(node, lease, { text, expires })
    // The clock is written only when due: all nodes share its item, so their writes would conflict.
    if (!isClockDue(clock, change.write.clock, ttlMs)) {
      await call({ operation: 'PutItem', send: (client, abort) => client.put(put, abort) }, signal)
      return change
    }
    const both = { TransactItems: [{ Put: put }, { Put: putOf(CLOCK, change.write.clock, { text: clockText }) }] }
    await call({ operation: 'TransactWriteItems', send: (client, abort) => client.transact(both, abort) }, signal)
    return change
  }

  /** The condition keeps the lease of a node that has registered again since the read. */
  async function remove(node: string, text: string | undefined): Promise<boolean> {
    const input = { TableName, Key: keyOf(node), ...ifUnchanged(text) }
    const send = (client: DynamodbClient, abort: Abort) => client.delete(input, abort)
    try {
      await withTimeout({ ms: timeoutMs }, (signal) => callToDelete({ operation: 'DeleteItem', send }, signal))
      return true
    } catch (error) {
      if (isConflict(error)) return false
      throw error
    }
  }

  function retrying<Result>(work: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    return withRetries(work, { mayRetry, withinMs: timeoutMs * RETRY_FRACTION, signal })
  }

  return {
    async read(signal) {
      const rows: { lease: Lease; remove: () => Promise<boolean> }[] = []
      let clock: RegistryClock | undefined
      let ExclusiveStartKey: Item | undefined
      do {
        const input = {
          TableName,
          KeyConditionExpression: 'topology = :topology',
          ExpressionAttributeValues: { ':topology': { S: topology } },
          ConsistentRead: true,
          ...(ExclusiveStartKey && { ExclusiveStartKey }),
        }
        const query = () => call({ operation: 'Query', send: (client, abort) => client.query(input, abort) }, signal)
        const { Items = [], LastEvaluatedKey } = await retrying(query, signal)
        for (const item of Items) {
          const [node = '', text] = [item['node']?.S, item['value']?.S]
          if (node === CLOCK) clock = reader.clock(text)
          const lease = node === CLOCK ? undefined : reader.lease(node, text)
          if (lease !== undefined) rows.push({ lease, remove: () => remove(node, text) })
        }
        ExclusiveStartKey = LastEvaluatedKey
      } while (ExclusiveStartKey !== undefined)
      clock ??= startClock(now())
      // Judge as of the last write: after a frozen read, or with a clock that is ahead, live leases look expired.
      const at = { clock, now: Math.min(now(), clock.lastWriteAt), ttlMs }
      const former = rows.filter((row) => isDeletable(row.lease, at))
      await sweep(former.map((row) => row.remove))
      return { clock, leases: rows.map((row) => row.lease) }
    },

    async change(node, decide) {
      try {
        return await withTimeout({ ms: timeoutMs }, (signal) => retrying(() => attempt(node, decide, signal), signal))
      } catch (error) {
        if (error instanceof RollcallError && (error.code === 'left' || error.code === 'replaced')) throw error
        throw unavailable('DynamoDB', error)
      }
    },
  }
}

function createCall({ options: { region, endpoint }, context, timeoutMs }: StoreOptions): Call {
  const service = createAwsService({ variable: 'DYNAMODB', env: process.env, open, throttledMs: THROTTLED_MS })
  return (request, signal) =>
    service(request, { region, endpoint, timeout: timeoutMs }, { ...context, source: 'registry', signal })
}

/** The condition that an item still has the text that was read, or is still missing. */
function ifUnchanged(before: string | undefined): Partial<PutItemCommandInput> {
  const condition =
    before === undefined
      ? { ConditionExpression: 'attribute_not_exists(#value)' }
      : { ConditionExpression: '#value = :before', ExpressionAttributeValues: { ':before': { S: before } } }
  return { ExpressionAttributeNames: { '#value': 'value' }, ...condition }
}

async function open(config: AwsConfig) {
  const sdk = await loadDynamodb()
  const client = new sdk.DynamoDBClient({ ...config })
  return {
    config: client.config,
    delete: (input: DeleteItemCommandInput, abort: Abort) => client.send(new sdk.DeleteItemCommand(input), abort),
    get: (input: GetItemCommandInput, abort: Abort) => client.send(new sdk.GetItemCommand(input), abort),
    put: (input: PutItemCommandInput, abort: Abort) => client.send(new sdk.PutItemCommand(input), abort),
    query: (input: QueryCommandInput, abort: Abort) => client.send(new sdk.QueryCommand(input), abort),
    transact: (input: TransactWriteItemsCommandInput, abort: Abort) =>
      client.send(new sdk.TransactWriteItemsCommand(input), abort),
  }
}

interface PutOptions {
  /** The item's text when it was read. The write fails if the text has changed since. */
  readonly text: string | undefined
  readonly expires?: number
}

function mayRetry(error: unknown, attempts: number): boolean {
  return isConflict(error) || (isTransient(error) && attempts < BRIEF_ATTEMPTS)
}

/** Whether another writer was faster. Such an attempt can always be repeated: each round one writer succeeds, so all succeed in the end. */
function isConflict(error: unknown): boolean {
  return error instanceof RollcallError && error.cause instanceof Error && CONFLICT.test(error.cause.name)
}

/** Whether DynamoDB recommends a retry: https://docs.aws.amazon.com/amazondynamodb/latest/developerguide/Programming.Errors.html */
function isTransient(error: unknown): boolean {
  return error instanceof RollcallError && /^(http_5|throttled$|unreachable$)/.test(error.code)
}
