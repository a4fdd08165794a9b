// This component is the box on every page that finds a job by its ID.

import {html, useLayoutEffect, useState} from '../vendor/preact.js';
import {currentRoute, navigate} from '../router.js';
import {refreshAll} from '../polling.js';
import {useStore} from '../store.js';
import {Icon} from './icon.js';
import {TextInput} from './text_input.js';

export function focusJobSearch() {
  const input = document.querySelector('[name=job-id]');
  input?.focus();
  input?.select();
}

export function JobSearchBox() {
  const {segments, query} = useStore(currentRoute);
  const shownID = segments[0] === 'find' ? (query.get('id') ?? '') : '';
  const [text, setText] = useState(shownID);
  useLayoutEffect(() => setText(shownID), [shownID]);
  const submit = event => {
    event.preventDefault();
    // An ID that was copied from a ticket often has white space around it.
    const id = text.trim();
    if (!id) return;
    if (id === shownID && !query.has('vhost')) refreshAll();
    else navigate(['find'], {id});
    document.querySelector('main').focus({preventScroll: true});
  };
  return html`
    <form class="job-search" role="search" aria-label="Jobs" onSubmit=${submit}>
      <${Icon} name="search" />
      <${TextInput}
        name="job-id"
        enterkeyhint="search"
        aria-label="Find a job by its ID"
        aria-keyshortcuts="j"
        placeholder="Find a job by ID"
        title="Message ID, correlation ID, SQS message ID, Celery task ID or trace ID (j)"
        value=${text}
        onChange=${setText}
      />
    </form>
  `;
}
