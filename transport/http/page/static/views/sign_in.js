import {html, useEffect, useLayoutEffect, useRef, useState} from '../vendor/preact.js';
import {outageSince} from '../api.js';
import {BrandMark} from '../components/icon.js';
import {LinkedText, ManualLink} from '../components/manual_link.js';
import {manualURL, signInHelp} from '../manual.js';
import {usePolling} from '../polling.js';
import {signIn, signOnFailure, signOutWarning} from '../session.js';
import {goToProvider} from '../sign_on.js';
import {useStore} from '../store.js';
import {toSentence} from '../format.js';

export function SignIn() {
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState('');
  const outage = useStore(outageSince);
  const warning = useStore(signOutWarning);
  const issuers = usePolling('auth', {}, {intervalMs: 10_000}).data?.issuers?.filter(i => i.client_id) ?? [];
  const name = useRef();
  // The autofocus attribute works only once per document, and this form reappears when a session
  // ends.
  useLayoutEffect(() => name.current.focus(), []);
  const submit = async event => {
    event.preventDefault();
    if (busy) return;
    const {user, password} = Object.fromEntries(new FormData(event.target));
    setBusy(true);
    // Clear the error, so that screen readers announce it again if it repeats.
    setFailure('');
    try {
      await signIn(user, password);
    } catch (error) {
      setFailure(explain(error, user));
      setBusy(false);
    }
  };
  return html`
    <main class="sign-in">
      <form class="card" onSubmit=${submit}>
        <h1 class="brand"><${BrandMark} />TriageMQ</h1>
        ${warning && html`<p class="failure" role="alert">${warning}</p>`}
        <${Providers} issuers=${issuers} />
        <label>
          Username <input
            name="user"
            autocomplete="username"
            autocapitalize="none"
            spellcheck=${false}
            required
            ref=${name}
          />
        </label>
        <label>
          Password <input
            name="password"
            type="password"
            autocomplete="current-password"
            required
          />
        </label>
        ${failure && html`<p class="failure" role="alert"><${LinkedText} text=${failure} /></p>`}
        <button class=${issuers.length ? '' : 'primary'} aria-disabled=${busy}>
          ${busy ? 'Signing in…' : 'Sign in'}
        </button>
        ${outage > 0 && html`<p class="muted">Trying to reconnect…</p>`}
        <p class="muted small separator">
          <${ManualLink} page=${signInHelp}>Help with signing in<//> · <a class="manual-link" href=${manualURL}>Manual</a>
        </p>
      </form>
    </main>
  `;
}

// Providers shows a button for each identity provider, and the reason for a failed sign-on.
function Providers({issuers}) {
  const failure = useStore(signOnFailure);
  const [chosen, setChosen] = useState('');
  // The Back button can restore the page as it was when it left for the provider.
  useEffect(() => {
    const reset = () => setChosen('');
    addEventListener('pageshow', reset);
    return () => removeEventListener('pageshow', reset);
  }, []);
  const choose = async issuer => {
    if (chosen) return;
    setChosen(issuer);
    signOnFailure.value = '';
    try {
      await goToProvider(issuer);
    } catch (error) {
      signOnFailure.value = error.status === 0 ? 'The node is not responding.' : toSentence(error.message);
      setChosen('');
    }
  };
  return html`
    ${failure && html`<p class="failure" role="alert"><${LinkedText} text=${failure} /></p>`}
    ${issuers.map(
      ({issuer, label}) => html`
        <button type="button" class="primary" aria-disabled=${Boolean(chosen)} onClick=${() => choose(issuer)}>
          ${chosen === issuer ? 'Signing in…' : `Continue with ${label}`}
        </button>
      `,
    )}
    ${issuers.length > 0 && html`<p class="muted separator">or use a password</p>`}
  `;
}

function explain(error, user) {
  if (error.status === 0) return 'The node is not responding.';
  // The node is overloaded, or there were too many failed attempts.
  if (error.status !== 401) return toSentence(error.message);
  if (error.message === 'Not management user')
    return `User ${user} has no access to the web UI. Ask an administrator for the management tag.`;
  if (user === 'guest')
    return 'Incorrect username or password. Note that guest can sign in only from the machine that the node runs on.';
  return 'Incorrect username or password.';
}
