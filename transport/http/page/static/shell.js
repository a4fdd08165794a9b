// What is around every view: where one can go, how the cluster is, who is here.

import {html, useEffect, useErrorBoundary, useLayoutEffect, useRef} from './vendor/preact.js';
import {here, to} from './address.js';
import {outage} from './ask.js';
import {frozen} from './live.js';
import {moveOn, successor} from './nodes.js';
import {Dialogs} from './parts/dialog.js';
import {Notices} from './parts/notice.js';
import {UnderWay} from './parts/under_way.js';
import {placeOf, places} from './places.js';
import {signOut, who} from './session.js';
import {useStore} from './store.js';
import {ClusterLine} from './views/cluster_line.js';
import {SignIn} from './views/sign_in.js';

export function Shell() {
  const user = useStore(who);
  if (user === null) return html`<${SignIn} />`;
  return html`
    <a class="skip" href="#main" onClick=${skip}>To the content</a>
    <header class="top">
      <a class="brand" href="#/">TriageMQ</a>
      <${Navigation} />
      <${Freeze} />
      <${Account} user=${user} />
    </header>
    <${Outage} />
    <${ClusterLine} />
    <${Place} />
    <${UnderWay} />
    <${Notices} />
    <${Dialogs} />`;
}

function skip(event) {
  event.preventDefault(); // the address is that of the view
  document.querySelector('main').focus();
}

function Navigation() {
  const {steps: [first = '']} = useStore(here);
  return html`<nav aria-label="Main">${places.map(p => html`<a href=${to(p.step ? [p.step] : [])} aria-current=${p.step === first ? 'page' : undefined}>${p.name}</a>`)}</nav>`;
}

function Freeze() {
  const stopped = useStore(frozen);
  return html`<button class="quiet freeze" aria-pressed=${stopped} title="Stop asking for news, or go on (f)" onClick=${() => { frozen.value = !stopped; }}>
    ${stopped ? 'Frozen: go on' : 'Freeze'}
  </button>`;
}

function Account({user}) {
  if (!user) return null;
  return html`<span class="account"><span class="wide soft">${user.name}</span> <button class="quiet" onClick=${signOut}>Sign out</button></span>`;
}

// Outage leads away from a node that does not answer; by itself where nothing is half done.
function Outage() {
  const since = useStore(outage), next = useStore(successor);
  useEffect(() => {
    if (next && !document.querySelector('dialog[open]')) moveOn(next);
  }, [next]);
  if (!since) return null;
  return html`<div class="outage" role="alert">
    The node at ${location.host} does not answer. What you see is from before.
    ${next ? html` <button onClick=${() => moveOn(next)}>Go on with ${next}</button>` : ' Looking for another one…'}
  </div>`;
}

function Place() {
  const {steps} = useStore(here);
  const {view: View, names = [], key, title} = placeOf(steps);
  const main = useRef(), first = useRef(!who.value);
  const [error, retry] = useErrorBoundary();
  useLayoutEffect(() => {
    if (!first.current) { // a new place is read from its top, by screen readers too; so is the one after signing in
      scrollTo(0, 0);
      if (!document.activeElement?.closest('.notice')) main.current.focus({preventScroll: true}); // from there one takes back what was just done
    }
    first.current = false;
    if (error) retry();
  }, [key]);
  return html`<main id="main" ref=${main} tabindex="-1" aria-label=${title}>
    ${error ? html`<p class="failure" role="alert">This view has a fault: ${error.message}</p>`
      : View ? html`<${View} key=${key} names=${names} />` : html`<h1>There is nothing at this address</h1><p class="more"><a href="#/">What is late, what failed</a></p>`}
  </main>`;
}
