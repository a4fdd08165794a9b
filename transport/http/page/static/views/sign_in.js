import {html, useLayoutEffect, useRef, useState} from '../vendor/preact.js';
import {outage} from '../ask.js';
import {signIn} from '../session.js';
import {useStore} from '../store.js';

export function SignIn() {
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState('');
  const gone = useStore(outage);
  const name = useRef();
  useLayoutEffect(() => name.current.focus(), []); // autofocus works once for a document, and a session may end in it
  const submit = async event => {
    event.preventDefault();
    if (busy) return;
    const {user, password} = Object.fromEntries(new FormData(event.target));
    setBusy(true);
    setFailure(''); // the same one again is read out again
    try {
      await signIn(user, password);
    } catch (error) {
      setFailure(explain(error, user));
      setBusy(false);
    }
  };
  return html`<main class="sign-in">
    <form onSubmit=${submit}>
      <h1>TriageMQ</h1>
      <label>User <input name="user" autocomplete="username" autocapitalize="none" spellcheck=${false} required ref=${name} /></label>
      <label>Password <input name="password" type="password" autocomplete="current-password" required /></label>
      ${failure && html`<p class="failure" role="alert">${failure}</p>`}
      <button class="main" aria-disabled=${busy}>${busy ? 'Signing in…' : 'Sign in'}</button>
      ${gone > 0 && html`<p class="soft">The node does not answer at the moment.</p>`}
    </form>
  </main>`;
}

function explain(error, user) {
  if (error.status !== 401) return error.message;
  if (error.message === 'Not management user') return `${user} may not use this page: an administrator has to give this user a tag, management for one.`;
  if (user === 'guest') return 'Wrong password, or you are on another machine: guest may sign in on the node’s own machine only.';
  return 'There is no such user, or the password is another.';
}
