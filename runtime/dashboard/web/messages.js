// SPDX-License-Identifier: BSD-3-Clause
// How the views show a stored message.

import {h} from './dom.js';
import {clock, count, duration, plural} from './format.js';
import * as ui from './widgets.js';

export const nameOrDash = text => (text ? h('span.name.roomy', text) : ui.muted('–'));

function nextAttempt(message, nowMs) {
  if (message.next_attempt_ms === undefined) return message.status;
  const left = message.next_attempt_ms - nowMs;
  return left > 0 ? `in ${duration(left)}` : 'due';
}

/** The columns that all lists of waiting messages have. `nowMs` is the node's time. */
export const attemptColumns = nowMs => [
  ['Event', message => nameOrDash(message.event), 'tight'],
  ['Attempts', message => count(message.attempts), 'number tight'],
  ['Next attempt', message => nextAttempt(message, nowMs), 'tight'],
  ['Last cause', message => h('div.cause.clamped', message.last_cause), 'wide'],
];

export const gapNotices = gaps => gaps.map(text => ui.notice('warning', `Incomplete: ${text}.`));

export function payloadAndCauses(payload, message) {
  return h(
    'div.columns',
    h('div', h('h3', 'Payload'), payload),
    h(
      'div',
      h('h3', 'Causes'),
      message.causes.map(cause =>
        h(
          'div.attempt',
          h('div.cause', cause.why),
          ui.note(
            [
              clock(cause.at_ms),
              cause.code,
              plural(cause.times, 'attempt'),
              cause.may_be_handled ? 'may have been executed' : 'not executed',
            ].join(' · '),
          ),
        ),
      ),
      ui.note(`Enqueued at ${clock(message.put_ms)}`),
    ),
  );
}
