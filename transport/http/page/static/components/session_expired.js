// This component covers a dialog whose user's session has expired. Going to the provider in this tab
// would discard what they have typed.

import {html, useEffect, useRef} from '../vendor/preact.js';
import {abandonExpiredSession, awaitsSignOn, resumeSession} from '../session.js';
import {useStore} from '../store.js';

const checkIntervalMs = 2_000;

export const SessionExpired = () => (useStore(awaitsSignOn) ? html`<${Prompt} />` : null);

function Prompt() {
  const element = useRef();
  const show = () => element.current?.showModal();
  useEffect(() => {
    show();
    // The other tab sets the cookie for this one too.
    const timer = setInterval(() => {
      if (document.visibilityState === 'visible') resumeSession();
    }, checkIntervalMs);
    return () => clearInterval(timer);
  }, []);
  return html`
    <dialog
      ref=${element}
      onClose=${show}
      aria-labelledby="expired-title"
      aria-describedby="expired-text"
    >
      <form onSubmit=${event => event.preventDefault()}>
        <h2 id="expired-title">Your session has expired</h2>
        <p id="expired-text">
          Sign in again in a new tab, and then come back to this one. What you have typed is kept.
        </p>
        <div class="buttons">
          <button type="button" class="quiet" onClick=${abandonExpiredSession}>Discard</button>
          <button type="button" class="primary" autofocus onClick=${() => open('./', '_blank', 'noopener')}>
            Open a new tab
          </button>
        </div>
      </form>
    </dialog>
  `;
}
