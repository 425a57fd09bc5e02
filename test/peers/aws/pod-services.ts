import { createServer } from 'node:http'
import { ec2Page } from '../../support/aws-server.ts'

// What AWS offers inside a pod or a task, on port 80 of each address of this host: credentials at link-local addresses, and EC2. EC2 knows
// one instance. Its id is the access key that signed the request, so a test sees which credentials were used.

const [token = ''] = process.argv.slice(2)

function credentials(AccessKeyId: string): string {
  return JSON.stringify({ AccessKeyId, SecretAccessKey: 's', Token: 't', Expiration: '2099-01-01T00:00:00Z' })
}

const server = createServer(({ url, headers }, response) => {
  const { authorization = '' } = headers
  // Amazon ECS: https://docs.aws.amazon.com/AmazonECS/latest/developerguide/task-iam-roles.html
  if (url === '/v2/credentials/task') response.end(credentials('AKIATASK'))
  // EKS Pod Identity: https://docs.aws.amazon.com/eks/latest/userguide/pod-id-how-it-works.html
  else if (url === '/v1/credentials')
    response.writeHead(authorization === token ? 200 : 401).end(credentials('AKIAPOD'))
  else response.end(ec2Page([{ id: /Credential=(\w+)\//.exec(authorization)?.[1] ?? 'unsigned', ip: '10.0.0.4' }]))
})
server.listen(80, () => console.log('ready'))
