// The Erlang clients before 0.4.0 use OTP's httpc. They are compiled into their users' releases, so the function works
// around their faults.

/** Whether a request is from such a client. Later ones add a version to their `User-Agent`. */
export function isHttpcClient(request: Request): boolean {
  return request.headers.get('user-agent') === 'rollcall-erlang'
}

/**
 * Removes `Retry-After` from a 503 to such a client. With that header httpc hides the error and repeats the request by
 * itself, before OTP 28.4 without end, while the client starts further ones: erlang/otp#10469.
 */
export function withoutHttpcRetry(request: Request, response: Response): Response {
  if (response.status !== 503 || !isHttpcClient(request)) return response
  // The headers of a forwarded response are immutable.
  const headers = new Headers(response.headers)
  headers.delete('retry-after')
  return new Response(response.body, { status: 503, headers })
}
