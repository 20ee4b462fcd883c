// SPDX-License-Identifier: BSD-3-Clause
// The slowest recent traces; with the parameter `id`, one trace.

import {clusterUrl} from './api.js';
import {h} from './dom.js';
import {clock, latency} from './format.js';
import {poll} from './poll.js';
import {href} from './route.js';
import {outcomeBadge, waterfall} from './waterfall.js';
import * as ui from './widgets.js';

const intervalMs = 5000;

function traceTable(rows) {
  if (rows.length === 0)
    return ui.empty(
      'No recent traces',
      'To trace 1 % of requests, set ',
      h('code', 'sample = 0.01'),
      ' under ',
      h('code', '[trace]'),
      ' in the cluster file. A request with a sampled traceparent header is traced too.',
    );
  const longest = Math.max(...rows.map(row => row.duration_us));
  return ui.table(
    [
      [
        'Trace',
        row => [
          h(
            'a.name',
            {href: href('traces', {id: row.trace})},
            row.name,
            row.path && ` ${row.path}`,
          ),
          ui.note(row.actor),
        ],
        'wide',
      ],
      ['Node', row => row.node],
      ['Started', row => clock(row.at_ms), 'tight'],
      ['Outcome', row => outcomeBadge(row.outcome)],
      [
        'Duration',
        row =>
          h(
            'div.meter',
            h('span', latency(row.duration_us)),
            h('div', h('i', {css: {width: `${(100 * row.duration_us) / longest}%`}})),
          ),
        'wide',
      ],
    ],
    rows,
    row => row.trace,
  );
}

function oneTrace(id) {
  if (!/^[0-9a-f]{32}$/.test(id))
    return ui.notice(
      'bad',
      'A trace id has 32 hexadecimal digits. Copy it from a log record or a ',
      'traceparent header.',
    );
  return ui.loaded(poll(clusterUrl('trace', {id}), intervalMs), trace => [
    ui.missingNodes(trace.missing),
    waterfall(trace),
  ]);
}

function lookUp({id}) {
  const text = id.trim().toLowerCase();
  location.hash = href('traces', {id: /^00-([0-9a-f]{32})-/.exec(text)?.[1] ?? text});
}

export function traces({params: {id = ''}}) {
  return [
    id && h('a.back', {href: href('traces')}, '← Slowest traces'),
    ui.form(
      lookUp,
      ui.field('Trace id', ui.textInput({name: 'id', value: id, placeholder: 'Id or traceparent'})),
      ui.submit('Look up'),
    ),
    id
      ? ui.card('Trace', null, oneTrace(id))
      : ui.card(
          'Slowest traces',
          ui.muted('last 5 minutes'),
          ui.loaded(poll(clusterUrl('traces'), intervalMs), data => [
            ui.missingNodes(data.missing),
            traceTable(data.traces),
          ]),
        ),
  ];
}
