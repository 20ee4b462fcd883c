// SPDX-License-Identifier: BSD-3-Clause
// The dead letters of one queue, with their causes and payloads.

import {actionButtons, linkToNode} from './actions.js';
import {nodeUrl} from './api.js';
import {h} from './dom.js';
import {clock, count, json, plural} from './format.js';
import {payloadAndCauses} from './messages.js';
import {loadOnce, poll} from './poll.js';
import {redraw, toggle} from './screen.js';
import * as ui from './widgets.js';

const pageSize = 25,
  intervalMs = 4000;
let view = {}; // {queue, offset, open}

/** Without a number, the actions apply to all dead letters of the queue. */
function letterActions(cluster, host, queue, number) {
  const all = number === undefined;
  const action = (verb, past, effect) => ({
    label: all ? `${verb} all` : verb,
    title: `${verb} ${all ? 'all dead letters' : `dead letter ${number}`} of ${queue}`,
    effect,
    route: 'queue',
    body: {queue, action: verb.toLowerCase(), number: all ? 'all' : String(number)},
    danger: verb === 'Drop',
    done: ({changed, overtaken}) =>
      `${past} ${plural(changed, 'dead letter')} of ${queue}.` +
      (overtaken ? ` Later messages have overtaken at least ${count(overtaken)}.` : ''),
  });
  const subject = all ? 'Each message' : 'The message';
  return actionButtons(cluster, host, [
    action('Retry', 'Retried', `${subject} is enqueued again, behind those that are waiting.`),
    action('Drop', 'Dropped', `${subject} is deleted. This cannot be undone.`),
  ]);
}

function payload(host, queue, number) {
  if (!host.may_act) return linkToNode(host);
  return ui.loaded(loadOnce(nodeUrl(host.name, 'letters', {queue, number})), ({letters}) =>
    letters[0]?.event === undefined
      ? ui.muted('Not available')
      : ui.code(json(letters[0].event), 'Payload'),
  );
}

function details(host, queue, letter) {
  return [
    letter.overtaken &&
      ui.notice(
        'warning',
        'Later messages of the same sender or key have overtaken it, so a retry arrives out of order.',
      ),
    payloadAndCauses(payload(host, queue, letter.number), letter),
  ];
}

export function deadLetters(cluster, host, queue, total) {
  if (view.queue !== queue) view = {queue, offset: 0, open: new Set()};
  const resource = poll(nodeUrl(host.name, 'letters', {queue}), intervalMs);
  const letters = [...(resource.data?.letters ?? [])].sort((a, b) => b.died_ms - a.died_ms);
  const offset = Math.min(view.offset, ui.lastOffset(letters.length, pageSize));
  const isOpen = letter => view.open.has(letter.number);
  const moveTo = to => {
    view.offset = to;
    redraw();
  };
  const list = () => [
    letters.length > pageSize &&
      h(
        'div.padded',
        ui.pager(offset, pageSize, letters.length, moveTo),
        total > letters.length && ui.note('At most 100 dead letters of each partition are listed.'),
      ),
    ui.table(
      [
        [
          'Number',
          letter =>
            ui.disclosure(letter.number, isOpen(letter), () => toggle(view.open, letter.number)),
          'tight',
        ],
        ['Failed at', letter => clock(letter.died_ms), 'tight'],
        ['Attempts', letter => count(letter.tries), 'number tight'],
        ['Last cause', letter => h('div.cause.clamped', letter.causes.at(-1)?.why), 'wide'],
        ['Actions', letter => letterActions(cluster, host, queue, letter.number), 'actions'],
      ],
      letters.slice(offset, offset + pageSize),
      letter => letter.number,
      letter => isOpen(letter) && details(host, queue, letter),
    ),
  ];
  return ui.card(
    'Dead letters',
    letters.length > 0 && letterActions(cluster, host, queue),
    ui.loaded(resource, () =>
      letters.length > 0
        ? list()
        : ui.empty(
            'No dead letters',
            'Messages that exhaust their attempts or expire appear here.',
          ),
    ),
  );
}
