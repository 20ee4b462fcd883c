// SPDX-License-Identifier: BSD-3-Clause
// Light and dark. The page follows the system until the user switches.

import {h} from './dom.js';
import {icon} from './icons.js';

function switchTheme() {
  const {dataset} = document.documentElement;
  const isDark = dataset.theme
    ? dataset.theme === 'dark'
    : matchMedia('(prefers-color-scheme: dark)').matches;
  dataset.theme = isDark ? 'light' : 'dark';
}

export function themeButton() {
  const label = 'Switch between light and dark';
  return h(
    'button.button',
    {type: 'button', title: label, 'aria-label': label, onclick: switchTheme},
    icon('theme'),
  );
}
