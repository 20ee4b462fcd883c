// SPDX-License-Identifier: BSD-3-Clause
// Queues, topics and the outbox; with the parameter `queue`, one queue and its messages.

import {actionButtons} from './actions.js';
import {nodeUrl} from './api.js';
import {hostsOf, lagsOf, reportingNodes} from './cluster.js';
import {deadLetters} from './dead_letters.js';
import {h} from './dom.js';
import {count, duration, short} from './format.js';
import {poll} from './poll.js';
import {href} from './route.js';
import {waitingMessages} from './waiting.js';
import * as ui from './widgets.js';

const queueLink = (queue, content = queue) => ui.nameLink(href('queues', {queue}), content);
const oldest = row => (row.oldest_ms > 0 ? duration(row.oldest_ms) : ui.muted('–'));

/** The API gives `lag` only for a queue on Kafka, and null if the node does not know it. */
const isOnKafka = (lags, row) => 'lag' in row || lags.has(row.queue);

function lag(lags, row) {
  if (!isOnKafka(lags, row)) return ui.muted('–');
  const records = lags.get(row.queue) ?? row.lag;
  return records === null ? ui.muted('unknown') : ui.number(records);
}

function status(cluster, row) {
  if (row.missing_lanes > 0) return ui.badge(`${row.missing_lanes} partitions unavailable`, 'bad');
  const isFailing = problem => problem.kind === 'message_failing' && problem.subject === row.queue;
  if (!row.paused && cluster.nodes.some(node => node.summary?.problems?.some(isFailing)))
    return ui.badge('messages fail');
  return ui.badge(row.paused ? 'paused' : 'running');
}

function pauseButton(cluster, {host, queue, paused}) {
  return actionButtons(cluster, host, [
    {
      label: paused ? 'Resume' : 'Pause',
      title: `${paused ? 'Resume' : 'Pause'} the queue ${queue}`,
      effect: paused
        ? 'The queue delivers its messages again.'
        : 'Delivery stops on all nodes. The queue still accepts messages, so its backlog grows.',
      route: 'queue',
      body: {queue, action: paused ? 'resume' : 'pause'},
      done: () => `The queue ${queue} is ${paused ? 'resumed' : 'paused'}.`,
    },
  ]);
}

/** Joins the resources of several nodes into one, whose data is the list of their responses. */
function pollAll(nodes, route) {
  const parts = nodes.map(host => ({host, ...poll(nodeUrl(host.name, route))}));
  const arrived = parts.filter(part => part.data),
    failed = parts.find(part => part.error);
  return {
    data:
      arrived.length > 0 || parts.length === 0
        ? arrived.map(({host, data}) => ({host, ...data}))
        : undefined,
    error: failed?.error,
    loadedAt: failed?.loadedAt ?? arrived[0]?.loadedAt,
  };
}

function queueTable(cluster, responses) {
  const byName = new Map();
  for (const {host, queues: rows} of responses)
    for (const row of rows) if (!byName.has(row.queue)) byName.set(row.queue, {...row, host});
  const rows = [...byName.values()].sort((a, b) => a.queue.localeCompare(b.queue));
  const warnings = new Set(responses.flatMap(response => response.warnings ?? []));
  const lags = lagsOf(cluster);
  const lagColumn = ['Kafka lag', row => lag(lags, row), 'number'];
  return [
    [...warnings].map(text => ui.notice('warning', text)),
    rows.length === 0
      ? ui.empty(
          'No queues',
          'Queues, subscriptions and the inboxes of durable groups appear here.',
        )
      : ui.table(
          [
            ['Queue', row => queueLink(row.queue)],
            ['Status', row => status(cluster, row)],
            ...(rows.some(row => isOnKafka(lags, row)) ? [lagColumn] : []),
            ['Waiting', row => ui.number(row.waiting), 'number'],
            ['In flight', row => ui.number(row.in_hand), 'number'],
            ['Awaiting retry', row => ui.number(row.aside), 'number'],
            ['Oldest', oldest, 'number'],
            ['Handled/s', row => short(row.per_second), 'number'],
            [
              'Dead letters',
              row =>
                row.dead ? queueLink(row.queue, ui.badge(count(row.dead), 'bad')) : ui.number(0),
              'number',
            ],
            ['Actions', row => pauseButton(cluster, row), 'actions'],
          ],
          rows,
          row => row.queue,
        ),
  ];
}

function topicTable(responses) {
  const rows = responses
    .flatMap(response => response.topics)
    .flatMap(({topic, subscriptions}) =>
      subscriptions.length > 0 ? subscriptions.map(row => ({topic, ...row})) : [{topic}],
    );
  if (rows.length === 0)
    return ui.empty(
      'No topics',
      'A topic stores each published message for all its subscriptions.',
    );
  const stored = show => row => (row.subscription ? show(row) : ui.muted('–'));
  return ui.table(
    [
      ['Topic', row => ui.name(row.topic)],
      ['Subscription', stored(row => queueLink(row.subscription))],
      [
        'Status',
        stored(row => ui.badge(row.removing ? 'removing' : row.served ? 'served' : 'not served')),
      ],
      ['In outbox', stored(row => [ui.number(row.waiting), row.more && '+']), 'number'],
    ],
    rows,
    row => `${row.topic} ${row.subscription}`,
  );
}

function outboxTable(responses) {
  const rows = responses.flatMap(response => response.receivers).filter(row => row.waiting > 0);
  if (rows.length === 0)
    return ui.empty(
      'The outbox is empty',
      'Committed messages wait here until a queue takes them.',
    );
  return ui.table(
    [
      ['Receiver', row => ui.name(row.receiver)],
      ['Waiting', row => count(row.waiting), 'number'],
    ],
    rows,
    row => row.receiver,
  );
}

function oneQueue(cluster, params) {
  const {queue} = params;
  const host = hostsOf(cluster, 'queues').get(queue);
  const back = h('a.back', {href: href('queues')}, '← All queues');
  const unknown = ui.empty('Unknown queue', 'No node that responds serves this queue.');
  if (!host) return [back, ui.card(queue, null, unknown)];
  const resource = poll(nodeUrl(host.name, 'queues'));
  const row = resource.data?.queues.find(other => other.queue === queue);
  const lags = lagsOf(cluster);
  return [
    back,
    ui.card(
      queue,
      row && [status(cluster, row), pauseButton(cluster, {...row, host})],
      ui.loaded(resource, () =>
        !row
          ? unknown
          : h(
              'div.padded.figures',
              ui.facts([
                isOnKafka(lags, row) && ['Kafka lag', lag(lags, row)],
                ['Waiting', count(row.waiting)],
                ['In flight', count(row.in_hand)],
                ['Awaiting retry', count(row.aside)],
                ['Oldest', oldest(row)],
                ['Handled/s', short(row.per_second)],
                ['Dead letters', count(row.dead)],
                ['Partitions', count(row.partitions)],
              ]),
            ),
      ),
    ),
    waitingMessages(cluster, host, params),
    deadLetters(cluster, host, queue, row?.dead),
  ];
}

export function queues({cluster, params}) {
  if (params.queue) return oneQueue(cluster, params);
  const withStore = reportingNodes(cluster).filter(node => node.summary.store);
  const nearest = withStore.slice(0, 1);
  const hosts = [...new Set([...nearest, ...hostsOf(cluster, 'queues').values()])];
  return [
    ui.card(
      'Queues',
      null,
      ui.loaded(pollAll(hosts, 'queues'), data => queueTable(cluster, data)),
    ),
    h(
      'div.columns',
      ui.card('Topics', null, ui.loaded(pollAll(nearest, 'topics'), topicTable)),
      ui.card('Outbox', null, ui.loaded(pollAll(nearest, 'outbox'), outboxTable)),
    ),
  ];
}
