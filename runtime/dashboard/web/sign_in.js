// SPDX-License-Identifier: BSD-3-Clause
// Asks for the node's HTTP token.

import {hasToken, setToken} from './api.js';
import {h} from './dom.js';
import {refresh} from './poll.js';
import {button, field, form, note, notice, submit} from './widgets.js';

let malformed = false;

/** `resource` is the cluster's summary. `close` is given if the user may go on without a token. */
export function signIn(resource, close) {
  const onsubmit = ({token}) => {
    malformed = /[^\x20-\x7e]/.test(token.trim()); // cannot be sent in a header
    if (!malformed) setToken(token.trim());
    refresh([resource]);
  };
  const rejected = malformed || (hasToken() && !resource.outdated && !resource.loading);
  return h(
    'main.sign-in',
    {key: 'sign-in', tabindex: -1},
    h(
      'div.card.padded',
      h('img', {src: 'dashboard/icon.svg', alt: '', width: 40, height: 40}),
      h('h1', 'Sign in to Coppice'),
      h(
        'p',
        'Enter the token that this node’s ',
        h('code', 'http_token'),
        ' setting refers to. Without that setting, it is in the file ',
        h('code', '<cluster>.token'),
        ' beside the store.',
      ),
      form(
        onsubmit,
        field(
          'Token',
          h('input', {type: 'password', name: 'token', required: '', autocomplete: 'off'}),
        ),
        submit('Sign in'),
        close && button('Cancel', close),
      ),
      h('div', {role: 'alert'}, rejected && notice('bad', 'The node did not accept this token.')),
      note('The token is kept only in this tab’s memory.'),
    ),
  );
}
