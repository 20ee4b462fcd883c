// SPDX-License-Identifier: BSD-3-Clause
// Keeps the data that is on the screen up to date. A view calls `poll` while it is drawn, and a URL
// that the latest draw did not ask for is forgotten. Nothing is requested while the tab is hidden.

import {request} from './api.js';
import {redraw} from './screen.js';

const retryMs = 2000;
const resources = new Map();
let used = new Set();

async function load(resource) {
  resource.loading = true;
  resource.outdated = false;
  try {
    resource.data = await request(resource.url, resource.body);
    resource.error = null;
    resource.loadedAt = Date.now();
  } catch (error) {
    resource.error = error;
  }
  resource.loading = false;
  resource.finishedAt = performance.now();
  redraw();
}

function delayOf({outdated, error, body, intervalMs, finishedAt}) {
  if (outdated) return 0;
  if (error?.status === 401) return Infinity;
  const transient = error && !body && (error.status === 0 || error.status >= 502);
  return finishedAt + (transient ? retryMs : intervalMs) - performance.now();
}

/** Returns `{data, error, loadedAt}`. After an error, `data` is the last successful response. */
export function poll(url, intervalMs = 2000, body = undefined) {
  const id = url + JSON.stringify(body ?? '');
  if (!resources.has(id)) resources.set(id, {url, body, outdated: true});
  used.add(id);
  return Object.assign(resources.get(id), {intervalMs});
}

/** Like `poll`, for data that does not change or whose every read is audited. */
export const loadOnce = (url, body) => poll(url, Infinity, body);

/** Loads the given resources again now; by default, all that are polled. */
export function refresh(list = [...resources.values()].filter(r => r.intervalMs !== Infinity)) {
  for (const resource of list) resource.outdated = true;
  redraw();
}

/** Called after each draw. */
export function scheduleRequests() {
  for (const [id, resource] of resources) {
    clearTimeout(resource.timer);
    if (!used.has(id)) resources.delete(id);
    else if (!resource.loading && !document.hidden && delayOf(resource) !== Infinity)
      resource.timer = setTimeout(() => load(resource), delayOf(resource));
  }
  used = new Set();
}

document.addEventListener('visibilitychange', () => redraw());
