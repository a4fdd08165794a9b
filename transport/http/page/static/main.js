// This is the entry point of the web UI. It resumes the session and renders the app.

import {html, render} from './vendor/preact.js';
import {Shell} from './shell.js';
import {listenForShortcuts} from './shortcuts.js';
import {currentRoute} from './router.js';
import {prefetch} from './polling.js';
import {revealInvisibleEverywhere} from './plain_text.js';
import {takeTicket} from './failover.js';
import {finishSignOn, resumeSession} from './session.js';
import {takeProviderAnswer} from './sign_on.js';
import {overviewRequests} from './views/overview.js';

const ticket = takeTicket();
const providerAnswer = takeProviderAnswer();
if (providerAnswer) {
  finishSignOn(providerAnswer).then(renderApp);
} else if (ticket) {
  // Render only afterwards. Until then, the browser has no session at this node, or another user's.
  resumeSession(ticket).then(renderApp);
} else {
  prefetch(currentRoute.value.segments.length ? [] : overviewRequests, () => {
    resumeSession();
    renderApp();
  });
}

function renderApp() {
  revealInvisibleEverywhere();
  listenForShortcuts();
  render(html`<${Shell} />`, document.body);
}
