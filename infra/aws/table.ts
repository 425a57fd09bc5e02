/**
 * The keys of the table for functions/stores/dynamodb.ts, and the permissions that the store needs. A transaction of puts needs only
 * dynamodb:PutItem.
 */
export const TABLE = {
  partitionKey: 'topology',
  sortKey: 'node',
  /** The TTL attribute: the time from which DynamoDB may delete an item, in seconds since the Unix epoch. */
  expiry: 'expires',
  actions: ['dynamodb:DeleteItem', 'dynamodb:GetItem', 'dynamodb:PutItem', 'dynamodb:Query'],
} as const
