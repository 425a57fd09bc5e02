// A proxy in front of the discovery function: node front.ts FUNCTION_URL PORT ADDRESS
// It refuses one renewal from ADDRESS, as Cloudflare does with some of its own errors.
import { createServer, request as forward } from 'node:http'

const [target, port, address] = process.argv.slice(2)
let registrations = 0

createServer((request, response) => {
  const { method, url, headers } = request
  if (method === 'PUT' && url.includes(address) && ++registrations === 2) {
    response.writeHead(503, { 'Retry-After': 3600 }).end('Try again later.')
    return
  }
  const onward = forward(target + url, { method, headers, agent: false }, (reply) => {
    reply.pipe(response.writeHead(reply.statusCode, reply.headers))
  })
  request.pipe(onward.on('error', () => response.destroy()))
}).listen(Number(port), () => console.log('listening'))
