// SPDX-License-Identifier: BSD-3-Clause
// A line chart. Its legend shows the latest values, or those at the pointer or the arrow keys.

import {h} from './dom.js';
import {clock} from './format.js';
import {historyMs, maxGapMs} from './history.js';
import {redraw} from './screen.js';

let cursorAt = null; // shared, so that all charts show the same moment

function moveCursor(at) {
  cursorAt = at;
  redraw();
}

/** A round number whose half is round too. */
function axisTop(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 6, 8, 10].find(step => step * power >= value) * power;
}

/** The runs of consecutive samples that have a value. */
function runsOf(samples, key) {
  const runs = [];
  samples.forEach((sample, i) => {
    if (!Number.isFinite(sample[key])) return;
    const before = samples[i - 1];
    if (!Number.isFinite(before?.[key]) || sample.at - before.at > maxGapMs) runs.push([]);
    runs.at(-1).push(sample);
  });
  return runs;
}

/** `series` is a list of pairs of a label and a key of the samples. */
export function chart({title, tools, samples, series, format}) {
  const end = samples.at(-1).at;
  const minutes = Math.max(1, Math.ceil(Math.min(historyMs, end - samples[0].at) / 60_000));
  const spanMs = minutes * 60_000;
  const top = axisTop(Math.max(2, ...samples.flatMap(s => series.map(([, key]) => s[key] ?? 0))));
  const x = at => (100 - (100 * (end - at)) / spanMs).toFixed(2);
  const points = (run, key) =>
    run.map(s => `${x(s.at)} ${(100 - (100 * s[key]) / top).toFixed(2)}`).join('L');
  const line = key =>
    runsOf(samples, key)
      .map(run => `M${points(run, key)}h0`)
      .join('');
  const area = key =>
    runsOf(samples, key)
      .map(run => `M${x(run[0].at)} 100L${points(run, key)}V100z`)
      .join('');

  const cursor = samples.find(sample => sample.at === cursorAt),
    shown = cursor ?? samples.at(-1);
  const onpointermove = event => {
    const box = event.currentTarget.getBoundingClientRect();
    const at = end - (spanMs * (box.right - event.clientX)) / box.width;
    moveCursor(samples.reduce((a, b) => (Math.abs(a.at - at) < Math.abs(b.at - at) ? a : b)).at);
  };
  const onkeydown = event => {
    const step = {ArrowLeft: -1, ArrowRight: 1}[event.key];
    if (step) moveCursor((samples[samples.indexOf(shown) + step] ?? shown).at);
  };
  const leave = () => moveCursor(null);

  return h(
    'section.card.chart',
    {'aria-label': title},
    h('header', h('h2', title), tools),
    h(
      'div.plot',
      h(
        'div.y-axis',
        {'aria-hidden': true},
        [top, top / 2, 0].map(n => h('span', format(n))),
      ),
      h(
        'div.lines',
        {
          tabindex: 0,
          role: 'img',
          'aria-label': `${title} over ${minutes} min. The arrow keys select a time.`,
          onpointermove,
          onkeydown,
          onpointerleave: leave,
          onblur: leave,
        },
        h(
          'svg',
          {viewBox: '0 0 100 100', preserveAspectRatio: 'none'},
          h('path.grid', {d: 'M0 0H100M0 50H100M0 100H100'}),
          h('path.area', {d: area(series[0][1])}),
          series
            .map(([, key], i) => h('path.series', {class: `series-${i}`, d: line(key)}))
            .reverse(),
          cursor && h('path.cursor', {d: `M${x(cursor.at)} 0V100`}),
        ),
      ),
      h('div.x-axis', h('span', `${minutes} min ago`), h('span', clock(shown.at))),
    ),
    h(
      'dl.legend',
      series.map(([label, key], i) =>
        h(
          'div',
          h(
            'dt',
            h(
              'svg',
              {viewBox: '0 0 20 4', 'aria-hidden': true},
              h('path.series', {class: `series-${i}`, d: 'M1 2H19'}),
            ),
            label,
          ),
          h('dd', Number.isFinite(shown[key]) ? format(shown[key]) : '–'),
        ),
      ),
    ),
  );
}
