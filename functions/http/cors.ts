import type { Reply } from './problem.ts'

/** The answer to a browser that asks whether a page may call: https://fetch.spec.whatwg.org/#http-cors-protocol */
export const PREFLIGHT: Reply = {
  status: 204,
  headers: {
    'Access-Control-Allow-Methods': 'GET, POST, PUT, DELETE',
    // The star does not stand for Authorization.
    'Access-Control-Allow-Headers': 'Authorization, *',
    // Chromium keeps it for no longer.
    'Access-Control-Max-Age': '7200',
  },
  body: null,
}

/** The headers that let a page of this origin read an answer. Undefined if `cors` does not list the origin. */
export function corsHeaders(cors: readonly string[], origin = ''): Reply['headers'] | undefined {
  if (!cors.includes(origin)) return undefined
  return { 'Access-Control-Allow-Origin': origin, 'Access-Control-Expose-Headers': '*' }
}
