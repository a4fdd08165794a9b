// This module renders the frame around every view, with the navigation, the cluster status and the
// user.

import {html, useEffect, useErrorBoundary, useLayoutEffect, useRef} from './vendor/preact.js';
import {currentRoute, routeURL} from './router.js';
import {outageSince} from './api.js';
import {refreshPaused} from './polling.js';
import {failOver, failoverOrigin} from './failover.js';
import {Dialogs} from './components/dialog.js';
import {BrandMark, Icon} from './components/icon.js';
import {JobSearchBox} from './components/job_search_box.js';
import {HelpLink} from './components/manual_link.js';
import {SessionExpired} from './components/session_expired.js';
import {SiteBanner} from './components/site_banner.js';
import {SkipLink} from './components/skip_link.js';
import {Notices, notifyError} from './components/notice.js';
import {ActiveMove} from './components/move_progress.js';
import {useCurrentInView} from './components/tabs.js';
import {manualURL} from './manual.js';
import {resolveRoute, sections} from './routes.js';
import {currentUser, signOut} from './session.js';
import {useStore} from './store.js';
import {ClusterStatus} from './views/cluster_status.js';
import {SignIn} from './views/sign_in.js';

export function Shell() {
  const user = useStore(currentUser);
  if (user === null) return html`<${SignIn} />`;
  // Without an element around it, Preact reinserts an open dialog whenever it renders the shell.
  // The dialog then stops being modal and loses the focus.
  return html`
    <${SkipLink} to="#main">Skip to content<//>
    <header class="top">
      <a class="brand" href="#/"><${BrandMark} /><span>TriageMQ</span></a>
      <${JobSearchBox} />
      <${Navigation} />
      <${Account} user=${user} />
    </header>
    <${OutageBanner} />
    <${SiteBanner} />
    <div class="status-bar"><${ClusterStatus} /><${PauseRefreshButton} /><${HelpLink} /></div>
    <${CurrentView} />
    <${ActiveMove} />
    <${Notices} />
    <div><${Dialogs} /></div>
    <div><${SessionExpired} /></div>
  `;
}

function Navigation() {
  const {section: current} = resolveRoute(useStore(currentRoute).segments);
  const nav = useCurrentInView(current);
  return html`
    <nav aria-label="Main" ref=${nav}>
      ${sections.map(
        s => html`
          <a href=${routeURL([s.routes[0].segment])} aria-current=${s === current ? 'page' : undefined}>
            <${Icon} name=${s.name.toLowerCase()} />${s.name}
          </a>
        `,
      )}
      <a class="last" href=${manualURL}><${Icon} name="manual" />Manual</a>
    </nav>
  `;
}

function PauseRefreshButton() {
  const paused = useStore(refreshPaused);
  return html`
    <button
      class="quiet pause-refresh"
      aria-pressed=${paused}
      title="Pause or resume automatic refresh (f)"
      onClick=${() => {
        refreshPaused.value = !paused;
      }}
    >
      ${paused ? 'Resume refresh' : 'Pause refresh'}
    </button>
  `;
}

function Account({user}) {
  if (!user) return null;
  return html`
    <span class="account">
      <span class="user" title=${user.name}>${user.short_name ?? user.name}</span> <button
        class="quiet"
        onClick=${() => signOut().catch(notifyError)}
      >
        Sign out
      </button>
    </span>
  `;
}

// OutageBanner reports that the node is not responding. It fails over automatically, unless a
// dialog is open.
function OutageBanner() {
  const since = useStore(outageSince);
  const next = useStore(failoverOrigin);
  useEffect(() => {
    if (next && !document.querySelector('dialog[open]')) failOver(next);
  }, [next]);
  if (!since) return null;
  return html`
    <div class="outage" role="alert">
      The node at ${location.host} is not responding, so this data may be out of date.
      ${next
        ? html` <button onClick=${() => failOver(next)}>Switch to ${new URL(next).host}</button>`
        : ' Trying to reconnect…'}
    </div>
  `;
}

function CurrentView() {
  const {segments} = useStore(currentRoute);
  const {view: View, names = [], key, title} = resolveRoute(segments);
  const main = useRef();
  const first = useRef(!currentUser.value);
  const [error, retry] = useErrorBoundary();
  useLayoutEffect(() => {
    // After navigation or sign-in, start at the top of the view, for screen readers too.
    if (!first.current) {
      scrollTo(0, 0);
      // Keep the focus on a notice, so that the user can still undo the last action.
      if (!document.activeElement?.closest('.notice')) main.current.focus({preventScroll: true});
    }
    first.current = false;
    if (error) retry();
  }, [key]);
  return html`
    <main id="main" ref=${main} tabindex="-1" aria-label=${title}>
      ${error
        ? html`
            <p class="failure" role="alert">This page could not be displayed: ${error.message}</p>
          `
        : View
          ? html`<${View} key=${key} names=${names} />`
          : html`<h1>Page not found</h1><p class="more"><a href="#/">Go to Overview</a></p>`}
    </main>
  `;
}
