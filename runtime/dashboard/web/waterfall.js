// SPDX-License-Identifier: BSD-3-Clause
// The spans of one trace on a time axis, each divided into mailbox wait, handler and commit.

import {h} from './dom.js';
import {clock, count, latency} from './format.js';
import {icon} from './icons.js';
import {toggle} from './screen.js';
import {badge, code, facts, name, note} from './widgets.js';

const maxIndent = 8;
const phases = [
  ['wait', 'Mailbox wait', span => span.wait_us],
  ['handler', 'Handler', span => Math.max(0, span.duration_us - span.wait_us - span.commit_us)],
  ['commit', 'Commit', span => span.commit_us],
];
let view = {}; // {trace, open}

export const outcomeBadge = outcome =>
  badge(outcome, outcome === 'ok' ? 'good' : outcome === 'retried' ? 'warning' : 'bad');

/** Puts each span after its parent. A span whose parent is absent becomes a root. */
function inTreeOrder(spans) {
  const ids = new Set(spans.map(span => span.id)),
    levels = new Map();
  const visit = (span, level) => {
    if (levels.has(span)) return;
    levels.set(span, level);
    for (const child of spans) if (child.parent === span.id) visit(child, level + 1);
  };
  for (const span of [...spans.filter(({parent}) => !ids.has(parent)), ...spans]) visit(span, 0);
  return [...levels];
}

function details(span) {
  return h(
    'div.padded',
    facts([
      ...phases.map(([, label, timeOf]) => [label, latency(timeOf(span))]),
      ['Starts after', latency(span.start_us)],
      ['Outcome', outcomeBadge(span.outcome)],
      span.class && ['Class', span.class],
      ['Span id', span.id],
      ...Object.entries(span.attributes),
    ]),
    span.cause && code(span.cause, 'Cause'),
  );
}

function row(span, level, totalUs) {
  const percent = us => `${(100 * us) / totalUs}%`,
    isOpen = view.open.has(span.id);
  const path = span.attributes['url.path'];
  return h(
    'li',
    {key: `${span.node} ${span.id}`},
    h(
      'button.span',
      {type: 'button', 'aria-expanded': isOpen, onclick: () => toggle(view.open, span.id)},
      h(
        'div.span-label',
        {css: {'--level': Math.min(level, maxIndent)}},
        icon('chevron'),
        h(
          'div',
          name([span.name, path && ` ${path}`]),
          span.outcome !== 'ok' && outcomeBadge(span.outcome),
          note(h('span.span-node', span.node), ' · ', span.actor),
        ),
      ),
      h(
        'div.track',
        h(
          'div.bar',
          {css: {left: percent(span.start_us), width: percent(span.duration_us)}},
          phases.map(([kind, label, timeOf]) =>
            h('i', {
              class: kind,
              title: `${label}: ${latency(timeOf(span))}`,
              css: {'flex-grow': timeOf(span)},
            }),
          ),
        ),
      ),
      h('div.number', latency(span.duration_us)),
    ),
    isOpen && details(span),
  );
}

export function waterfall({trace, at_ms: startedAt, spans}) {
  if (view.trace !== trace) view = {trace, open: new Set()};
  const totalUs = Math.max(1, ...spans.map(span => span.start_us + span.duration_us));
  return [
    h(
      'div.padded.figures',
      facts([
        ['Duration', latency(totalUs)],
        ['Started', h('span.number', clock(startedAt))],
        ['Spans', count(spans.length)],
        ['Nodes', count(new Set(spans.map(span => span.node)).size)],
      ]),
    ),
    h(
      'div.span.axis',
      h(
        'div.phases',
        phases.map(([kind, label]) => h('span', h('i', {class: kind}), label)),
      ),
      h(
        'div.ticks',
        [0, 0.5, 1].map(part => h('span', latency(totalUs * part))),
      ),
    ),
    h(
      'ol.waterfall',
      inTreeOrder(spans).map(([span, level]) => row(span, level, totalUs)),
    ),
  ];
}
