// SPDX-License-Identifier: BSD-3-Clause
// The details of the actor that is selected in the tree.

import {actionButtons} from './actions.js';
import {h} from './dom.js';
import {bytes, count, duration} from './format.js';
import {badge, button, card, code, empty, facts, name, note} from './widgets.js';

function kill(node, {path, supervisor, owned_children}) {
  const who = owned_children ? 'The actor and all its children end' : 'The actor ends';
  return {
    label: 'Kill',
    title: `Kill ${path} on ${node.name}`,
    effect:
      `${supervisor ? 'The supervisor and all its children end' : who} at ` +
      'once, and state that is not durable is lost. Its supervisor handles this like a crash, ' +
      'and counts it towards its restart limit.',
    route: 'kill',
    body: {path},
    danger: true,
    done: () => `Killed ${path} on ${node.name}.`,
  };
}

export function actorDetails(cluster, node, actor, close) {
  if (!actor)
    return h(
      'aside.unselected',
      card(
        'Details',
        null,
        empty('Select an actor', 'The arrow keys move through the tree, and open supervisors.'),
      ),
    );
  return h(
    'aside',
    card(
      'Details',
      [actionButtons(cluster, node, [kill(node, actor)]), button('Close', close)],
      h(
        'div.padded',
        name(actor.path),
        facts([
          ['State', badge(actor.state)],
          ['Class', actor.kind],
          'label' in actor && ['Label', h('bdi', actor.label)],
          ['Incarnation', count(actor.incarnation)],
          ['Restarts', count(actor.restarts)],
          ['Mailbox', count(actor.waiting)],
          ['Handled', count(actor.handled)],
          'pid' in actor && ['Process', String(actor.pid)],
          'pid' in actor && ['Memory', bytes(actor.memory_bytes)],
          actor.state === 'running' && ['Uptime', duration(actor.up_ms)],
          'next_attempt_ms' in actor && ['Next start in', duration(actor.next_attempt_ms)],
        ]),
        actor.last_reason &&
          h(
            'div',
            note(`Last exit, ${duration(actor.last_ended_ms)} ago`),
            code(actor.last_reason, 'Reason of the last exit'),
          ),
      ),
    ),
  );
}
