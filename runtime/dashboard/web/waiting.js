// SPDX-License-Identifier: BSD-3-Clause
// The waiting messages of one queue, page by page.

import {actionButtons, linkToNode} from './actions.js';
import {nodeUrl} from './api.js';
import {h} from './dom.js';
import {json, plural} from './format.js';
import {attemptColumns, gapNotices, nameOrDash, payloadAndCauses} from './messages.js';
import {loadOnce, poll} from './poll.js';
import {setParams} from './route.js';
import * as ui from './widgets.js';

const pageSize = 25,
  intervalMs = 4000;

/** `selection` is the body of the request, and `what` describes it. */
function retryButton(cluster, host, label, what, selection) {
  return actionButtons(cluster, host, [
    {
      label,
      title: `Retry ${what} in ${selection.queue} now`,
      effect: 'The messages of each key keep their order. A failure uses no attempt.',
      route: 'waiting/retry',
      body: selection,
      done: ({changed, paused}) =>
        `Retrying ${plural(changed, 'waiting message')} of ${selection.queue}` +
        (paused ? ' when the queue is resumed.' : '.'),
    },
  ]);
}

function details(host, queue, number) {
  if (!host.may_act) return linkToNode(host);
  const resource = loadOnce(nodeUrl(host.name, 'letters', {queue, number, waiting: true}));
  return ui.loaded(resource, ({messages}) =>
    messages
      ? payloadAndCauses(ui.code(json(messages[0].payload), 'Payload'), messages[0])
      : ui.muted('The message has become a dead letter.'),
  );
}

function messageTable(cluster, host, {queue, messages, now_ms: nowMs}, open) {
  const isOpen = message => String(message.number) === open;
  const number = message =>
    ui.disclosure(message.number, isOpen(message), () =>
      setParams({open: isOpen(message) ? '' : message.number}),
    );
  const retry = message =>
    message.status === 'awaiting retry' &&
    retryButton(cluster, host, 'Retry now', `message ${message.number}`, {
      queue,
      number: String(message.number),
    });
  return ui.table(
    [
      ['Number', number, 'tight'],
      ['Key', message => nameOrDash(message.key)],
      ...attemptColumns(nowMs),
      ['Actions', retry, 'actions'],
    ],
    messages,
    message => message.number,
    message => isOpen(message) && details(host, queue, message.number),
  );
}

export function waitingMessages(cluster, host, {queue, key = '', after = '', open}) {
  const selection = {queue, ...(key && {key})};
  const url = nodeUrl(host.name, 'waiting', {...selection, after, limit: pageSize});
  const resource = poll(url, intervalMs);
  const next = resource.data?.next;
  const all = key ? `the waiting messages of ${key}` : 'all waiting messages';
  return ui.card(
    'Waiting messages',
    resource.data?.messages.some(message => message.status === 'awaiting retry') &&
      retryButton(cluster, host, 'Retry all now', all, selection),
    h(
      'div.padded',
      ui.form(
        values => setParams({...values, after: ''}),
        ui.field('Key', ui.textInput({name: 'key', value: key})),
        ui.submit('Filter'),
        ui.button('First', () => setParams({after: ''}), {disabled: !after}),
        ui.button('Next', () => setParams({after: next}), {disabled: !next}),
      ),
    ),
    ui.loaded(resource, page => [
      gapNotices(page.gaps),
      page.on_broker &&
        ui.notice('neutral', 'Messages that are still on the broker cannot be listed or retried.'),
      page.messages.length > 0
        ? messageTable(cluster, host, page, open)
        : ui.empty('No waiting messages', 'Messages that have failed are listed first.'),
    ]),
  );
}
