// SPDX-License-Identifier: BSD-3-Clause
// Line icons on a grid of 16 by 16. Each tone of a status has a shape of its own.

import {h} from './dom.js';

const ring = 'M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5';
const paths = {
  good: `${ring}M5.3 8.2l1.9 1.9l3.5-3.9`,
  warning: 'M8 2L1.5 13.5h13zM8 6.5v3M8 11.5v.1',
  bad: `${ring}M5.8 5.8l4.4 4.4M10.2 5.8l-4.4 4.4`,
  neutral: `${ring}M5.5 8h5`,
  info: `${ring}M8 7.5V11M8 5.2v.1`,
  chevron: 'M6 3.5L10.5 8L6 12.5',
  external: 'M9 2.5h4.5V7M13.5 2.5L7 9M11.5 10v3.5h-9v-9H6',
  theme: `${ring}v12.5M8 5l3.5-2M8 8.5l5.5-3.2M8 12l6.2-3.6`,
  overview: 'M2 2h5v6H2zM9 2h5v3H9zM9 7h5v7H9zM2 10h5v4H2z',
  tree: 'M2 2h5v3H2zM9 6.5h5v3H9zM9 11.5h5v3H9zM4.5 5v8H9M4.5 8H9',
  timeline: `${ring}M8 4.5V8l2.5 1.5`,
  groups: 'M8 2l6 3l-6 3l-6-3zM2 8l6 3l6-3M2 11l6 3l6-3',
  queues: 'M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 1.5h3l1-1.5H14',
  state: 'M3 4c0-2.7 10-2.7 10 0s-10 2.7-10 0v8c0 2.7 10 2.7 10 0V4M3 8c0 2.7 10 2.7 10 0',
  traces: 'M2 3.5h12M4.5 8h5M8 12.5h5',
};

export function icon(name) {
  return h('svg.icon', {viewBox: '0 0 16 16', 'aria-hidden': true}, h('path', {d: paths[name]}));
}
