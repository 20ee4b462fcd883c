// SPDX-License-Identifier: BSD-3-Clause
// Requests to the node that served the page. A typed token is kept in this module and nowhere else.

const timeoutMs = 10_000;
let token = '';

/** The link of `coppice up` has a token, which must survive a reload but not stay in the address. */
function takeTokenFromLink() {
  const linked = /^#token=([0-9a-f]+)$/.exec(location.hash)?.[1];
  if (linked) {
    sessionStorage.setItem('token', linked);
    history.replaceState(null, '', '#/');
  }
  token = linked ?? (token || (sessionStorage.getItem('token') ?? ''));
}
takeTokenFromLink();
addEventListener('hashchange', takeTokenFromLink);

class ApiError extends Error {
  /** Status 0 means that no response arrived. */
  constructor(status, message, hint = '', needsConfirmation = false) {
    super(message);
    this.status = status;
    this.hint = needsConfirmation ? '' : hint;
    this.needsConfirmation = needsConfirmation;
  }
}

export const hasToken = () => token !== '';

export function setToken(value) {
  token = value;
}

export function clusterUrl(route, query = {}) {
  const search = Object.entries(query)
    .map(([k, v]) => `${k}=${encodeURIComponent(v)}`)
    .join('&');
  return `api/dashboard/${route}${search && '?'}${search}`;
}

export const nodeUrl = (node, route, query) =>
  clusterUrl(`nodes/${encodeURIComponent(node)}/${route}`, query);

/** Marks parsed objects, so that h() never takes one for the attributes of an element. */
class Parsed {}

/** States and payloads may hold 64-bit integers, which a Number would round. */
function revive(_, value, context) {
  if (value?.constructor === Object) return Object.setPrototypeOf(value, Parsed.prototype);
  const rounded = typeof value === 'number' && !Number.isSafeInteger(value);
  return rounded && /^-?\d+$/.test(context?.source) ? BigInt(context.source) : value;
}

/** GET, or POST if there is a body. Resolves to the parsed response, or throws an ApiError. */
export async function request(url, body) {
  const headers = {};
  if (token) headers.Authorization = `Bearer ${token}`;
  if (body) headers['Content-Type'] = 'application/json';
  let response, text, parsed;
  try {
    response = await fetch(url, {
      method: body ? 'POST' : 'GET',
      headers,
      body: JSON.stringify(body),
      cache: 'no-store',
      signal: AbortSignal.timeout(timeoutMs),
    });
    text = await response.text();
  } catch {
    throw new ApiError(0, 'the node did not respond');
  }
  try {
    parsed = JSON.parse(text, revive);
  } catch {
    throw new ApiError(response.status, `the response (status ${response.status}) is not JSON`);
  }
  if (response.ok) return parsed;
  const message = parsed?.error ?? `status ${response.status}`;
  throw new ApiError(response.status, message, parsed?.hint, parsed?.needs_confirmation);
}
