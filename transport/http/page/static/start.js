// The page begins here: who is it, and what is to be seen?

import {html, render} from './vendor/preact.js';
import {Shell} from './shell.js';
import {listenToKeys} from './keys.js';
import {here} from './address.js';
import {askAhead} from './live.js';
import {takeTicket} from './nodes.js';
import {resume} from './session.js';
import {firstQuestions} from './views/now.js';

const ticket = takeTicket();
if (ticket) {
  resume(ticket).then(show); // until then the browser has no session at this node, or somebody else's
} else {
  askAhead(here.value.steps.length ? [] : firstQuestions, () => {
    resume();
    show();
  });
}

function show() {
  listenToKeys();
  render(html`<${Shell} />`, document.body);
}
