// These are named, so that a bundle contains only the parts of the package that they need.
// ../optional/tsconfig.json puts this module in place of the package.
export {
  DeleteItemCommand,
  DynamoDBClient,
  GetItemCommand,
  PutItemCommand,
  QueryCommand,
  TransactWriteItemsCommand,
} from '@aws-sdk/client-dynamodb'
