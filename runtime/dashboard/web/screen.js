// SPDX-License-Identifier: BSD-3-Clause
// Schedules redraws. The whole page is a function of its state, and every change calls `redraw`.

let draw = () => {};
let scheduled = false;
const followUps = [];

export function onDraw(callback) {
  draw = callback;
}

/** `afterwards` runs once the document is up to date, for example to move the focus. */
export function redraw(afterwards) {
  if (afterwards) followUps.push(afterwards);
  if (scheduled) return;
  scheduled = true;
  queueMicrotask(() => {
    scheduled = false;
    const focused = document.activeElement;
    draw();
    // An element loses the focus when it is moved or removed.
    if (focused !== document.body && document.activeElement === document.body)
      (focused.isConnected ? focused : document.querySelector('main')).focus({preventScroll: true});
    for (const followUp of followUps.splice(0)) followUp();
  });
}

/** Adds `item` to a set of open rows, or removes it. */
export function toggle(set, item) {
  if (!set.delete(item)) set.add(item);
  redraw();
}
