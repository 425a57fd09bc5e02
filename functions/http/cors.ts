import type { Reply } from './problem.ts'

/** The response to a CORS preflight request: https://fetch.spec.whatwg.org/#http-cors-protocol */
export const PREFLIGHT: Reply = {
  status: 204,
  headers: {
    'Access-Control-Allow-Methods': 'GET, POST, PUT, DELETE',
    // The wildcard does not cover Authorization.
    'Access-Control-Allow-Headers': 'Authorization, *',
    // The maximum that Chromium honours.
    'Access-Control-Max-Age': '7200',
  },
  body: null,
}

/** The headers that let a page of this origin read a response. Undefined if `cors` does not list the origin. */
export function corsHeaders(cors: readonly string[], origin = ''): Reply['headers'] | undefined {
  if (!cors.includes(origin)) return undefined
  return { 'Access-Control-Allow-Origin': origin, 'Access-Control-Expose-Headers': '*' }
}
