import type { DiscoveryApp } from '../../functions/index.ts'

/** Adds `request`, which takes a path or a URL. */
export function withRequest({ fetch }: DiscoveryApp) {
  const request = (url: string, init?: RequestInit) => fetch(new Request(new URL(url, 'http://localhost'), init))
  return { fetch, request }
}
