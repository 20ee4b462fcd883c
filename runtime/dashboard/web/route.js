// SPDX-License-Identifier: BSD-3-Clause
// The open view and its parameters are in the URL's fragment: #/tree?node=beta.

import {redraw} from './screen.js';

export function currentRoute() {
  const [, view, search] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash);
  return {view, params: Object.fromEntries(new URLSearchParams(search))};
}

/** Omits empty parameters. */
export function href(view, params = {}) {
  const search = String(new URLSearchParams(Object.entries(params).filter(([, value]) => value)));
  return `#/${view}${search && '?'}${search}`;
}

/** Changes parameters of the open view, without adding to the browser's history. */
export function setParams(changes) {
  const {view, params} = currentRoute();
  history.replaceState(null, '', href(view, {...params, ...changes}));
  redraw();
}
