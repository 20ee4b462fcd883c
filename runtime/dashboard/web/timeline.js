// SPDX-License-Identifier: BSD-3-Clause
// Recent crashes, restarts, failovers and other events of all nodes.

import {clusterUrl} from './api.js';
import {h} from './dom.js';
import {clock, count, plural} from './format.js';
import {poll} from './poll.js';
import {href, setParams} from './route.js';
import * as ui from './widgets.js';

const kinds = new Map([
  ['crash', {label: 'crash', tone: 'bad', aboutActor: true}],
  ['process_crash', {label: 'process crash', tone: 'bad'}],
  ['hang', {label: 'overdue handler', tone: 'bad', aboutActor: true}],
  ['failure', {label: 'failed work', tone: 'warning', aboutActor: true}],
  ['refusal', {label: 'refusal or 5xx', tone: 'warning', aboutActor: true}],
  ['restart', {label: 'restart', tone: 'info', aboutActor: true}],
  ['parked', {label: 'parked', tone: 'bad', aboutActor: true}],
  ['gave_up', {label: 'restart limit', tone: 'bad', aboutActor: true}],
  ['member', {label: 'membership', tone: 'info'}],
  ['failover', {label: 'failover', tone: 'warning'}],
  ['overload', {label: 'overload', tone: 'warning'}],
  ['mode', {label: 'mode', tone: 'warning'}],
  ['dependency', {label: 'dependency', tone: 'warning'}],
  ['action', {label: 'action', tone: 'neutral'}],
]);

function kindOf({kind, text}) {
  const status = kind === 'member' && /^is (\w+)/.exec(text)?.[1];
  if (status) return {label: `node ${status}`, tone: ui.toneOf(status)};
  return kinds.get(kind) ?? {label: kind, tone: 'neutral'};
}

function description(event) {
  return [
    kindOf(event).aboutActor
      ? ui.nameLink(href('tree', {node: event.node, q: event.subject}), event.subject)
      : ui.name(event.subject),
    event.count > 1 && h('span.tag', `${count(event.count)} times`),
    event.trace && h('a.tag', {href: href('traces', {id: event.trace})}, 'Show trace'),
    h('div.cause', event.text),
  ];
}

function eventTable(events, isFiltered) {
  if (events.length === 0 && isFiltered)
    return ui.empty('No matching events', 'Try a wider filter.');
  if (events.length === 0)
    return ui.empty('No events yet', 'Crashes, restarts, failovers and overload will appear here.');
  return ui.table(
    [
      ['Time', event => clock(event.at_ms), 'tight'],
      ['Event', event => ui.badge(kindOf(event).label, kindOf(event).tone), 'tight'],
      ['Seen by', event => event.node, 'tight'],
      ['Details', description, 'wide'],
    ],
    events,
    event => `${event.node} ${event.id} ${event.at_ms}`,
  );
}

export function timeline({cluster, params: {node = '', kind = '', q = ''}}) {
  const resource = poll(clusterUrl('timeline', node ? {node} : {}));
  const events = (resource.data?.events ?? []).filter(
    event =>
      (!kind || event.kind === kind) &&
      `${event.subject} ${event.text}`.toLowerCase().includes(q.toLowerCase()),
  );
  return [
    ui.form(
      setParams,
      ui.field(
        'Node',
        ui.select(node, [['', 'All nodes'], ...cluster.nodes.map(({name}) => name)], value =>
          setParams({node: value}),
        ),
      ),
      ui.field(
        'Event',
        ui.select(
          kind,
          [['', 'All events'], ...[...kinds].map(([key, {label}]) => [key, label])],
          value => setParams({kind: value}),
        ),
      ),
      ui.field(
        'Filter',
        ui.textInput({
          type: 'search',
          value: q,
          placeholder: 'Path or cause',
          oninput: event => setParams({q: event.target.value}),
        }),
      ),
    ),
    ui.card(
      'Recent events',
      resource.data && ui.muted(plural(events.length, 'event')),
      ui.loaded(resource, ({missing}) => [
        ui.missingNodes(missing),
        eventTable(events, node || kind || q),
      ]),
    ),
  ];
}
