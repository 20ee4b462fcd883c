// SPDX-License-Identifier: BSD-3-Clause
// The parts that several views share.

import {h} from './dom.js';
import * as format from './format.js';
import {icon} from './icons.js';

const tones = {
  good: ['up', 'ready', 'running', 'available', 'ok', 'served', 'leader', 'follower'],
  bad: ['unreachable', 'not live', 'full', 'mismatch', 'parked', 'not served'],
  neutral: ['left', 'absent', 'unknown', 'stopped', 'off'],
};

export function toneOf(status) {
  return Object.keys(tones).find(tone => tones[tone].includes(status)) ?? 'warning';
}

export const badge = (text, tone = toneOf(text)) =>
  h('span.badge', {class: tone}, icon(tone), text);
/** The class that keeps a short name on one line. A longer one may break anywhere. */
export const wholeIfShort = text => typeof text === 'string' && text.length <= 20 && 'whole';
export const name = text => h('span.name', {class: wholeIfShort(text)}, text);
export const nameLink = (href, text) => h('a.name', {href, class: wholeIfShort(text)}, text);
export const muted = (...content) => h('span.muted', content);
export const note = (...content) => h('div.note', content);
export const number = n => (n ? format.count(n) : muted('0'));
export const code = (text, label) =>
  h('pre', {tabindex: 0, role: 'group', 'aria-label': label}, text);

/** A disabled button stays focusable, so that a refresh does not move the focus. */
export function button(label, onclick, {disabled = false, ...props} = {}) {
  return h(
    'button.button',
    {type: 'button', 'aria-disabled': disabled, onclick: disabled ? null : onclick, ...props},
    label,
  );
}

export function disclosure(label, isOpen, onclick) {
  return h(
    'button.disclosure',
    {type: 'button', 'aria-expanded': isOpen, onclick},
    icon('chevron'),
    label,
  );
}

export function card(title, tools, ...content) {
  return h(
    'section.card',
    {'aria-label': title},
    h('header', h('h2', title), tools && h('div.tools', tools)),
    content,
  );
}

export function notice(tone, ...content) {
  return h('div.notice', {class: tone}, icon(tone), h('div', content));
}

export function empty(title, ...advice) {
  return h('div.empty', h('strong', title), h('p', advice));
}

export function errorNotice(error) {
  return notice('bad', format.sentence(error.message), error.hint && note(error.hint));
}

export function missingNodes(names) {
  return names.length > 0 && notice('warning', `Incomplete: no response from ${names.join(', ')}.`);
}

/** Shows a polled resource: its error, and `show(data)` as soon as there is data. */
export function loaded({data, error, loadedAt}, show) {
  if (data === undefined) return error ? errorNotice(error) : h('div.empty.loading', 'Loading…');
  return [
    error &&
      h(
        'div.refresh-error',
        notice(
          'warning',
          `Stale data from ${format.clock(loadedAt)}. ${format.sentence(error.message)}`,
        ),
      ),
    show(data),
  ];
}

export function field(label, control) {
  return h('label.field', h('span', label), control);
}

/** `options` are texts, or pairs of a value and its label. */
export function select(value, options, onchange, props = {}) {
  const pairs = options.map(option => (Array.isArray(option) ? option : [option, option]));
  return h(
    'select',
    {value, onchange: event => onchange(event.target.value), ...props},
    pairs.map(([key, label]) => h('option', {key, value: key}, label)),
  );
}

export function textInput(props) {
  return h('input', {
    type: 'text',
    autocomplete: 'off',
    autocapitalize: 'off',
    spellcheck: false,
    ...props,
  });
}

/** `onsubmit` receives the values of the named inputs. */
export function form(onsubmit, ...content) {
  return h(
    'form.toolbar',
    {
      onsubmit(event) {
        event.preventDefault();
        onsubmit(Object.fromEntries(new FormData(event.target)));
      },
    },
    content,
  );
}

export const submit = label => h('button.button.primary', {type: 'submit'}, label);

/** A list of pairs of a label and a value. */
export function facts(pairs) {
  return h(
    'dl.facts',
    pairs
      .filter(Boolean)
      .map(([label, value]) => h('div', {key: label}, h('dt', label), h('dd', value))),
  );
}

/**
 * A column is `[heading, row => content, class]`. `detail(row)` may return the content of an extra
 * row. On a narrow screen, each row becomes a block with the headings as labels.
 */
export function table(columns, rows, keyOf, detail = () => null) {
  const body = row => {
    const more = detail(row);
    return h(
      'tbody',
      {key: keyOf(row)},
      h(
        'tr',
        columns.map(([heading, cell, kind]) =>
          h('td', {class: kind, 'data-label': heading}, cell(row)),
        ),
      ),
      more && h('tr.detail', h('td', {colspan: columns.length}, more)),
    );
  };
  return h(
    'div.scroller',
    h(
      'table.table',
      h(
        'thead',
        h(
          'tr',
          columns.map(([heading, , kind]) =>
            h('th', {scope: 'col', class: kind}, h('span', heading)),
          ),
        ),
      ),
      rows.map(body),
    ),
  );
}

export const lastOffset = (total, size) => Math.max(0, Math.ceil(total / size) - 1) * size;

export function pager(offset, size, total, moveTo) {
  const last = lastOffset(total, size);
  const step = (label, to) => button(label, () => moveTo(to), {disabled: to === offset});
  return h(
    'div.pager',
    muted(
      `${format.count(offset + 1)}–${format.count(Math.min(total, offset + size))}`,
      ` of ${format.count(total)}`,
    ),
    h(
      'div.buttons',
      step('First', 0),
      step('Previous', Math.max(0, offset - size)),
      step('Next', Math.min(last, offset + size)),
      step('Last', last),
    ),
  );
}
