// Before messages are moved: exactly how many, and where to.

import {html, useEffect, useState} from '../vendor/preact.js';
import {path} from '../ask.js';
import {useLive} from '../live.js';
import {begin, foresee, ways} from '../moves.js';
import {count, list, many} from '../words.js';
import {Form, show} from './dialog.js';
import {complain} from './notice.js';

// askToMove opens the dialog for the messages of a queue that fit a filter.
export const askToMove = (way, vhost, queue, filter) => show(MoveDialog, {way, vhost, queue, filter});

function MoveDialog({way, vhost, queue, filter, close}) {
  const [to, setTo] = useState('');
  const [forever, setForever] = useState(false);
  const [found, setFound] = useState({});
  const query = {...filter, to: to || undefined, forever: forever ? 'true' : undefined};
  const move = {way, vhost, queue, query}, countable = way !== 'move' || to;
  useEffect(() => {
    let over = false;
    setFound({});
    if (countable) foresee(move).then(sum => over || setFound({sum}), error => over || setFound({error}));
    return () => { over = true; };
  }, [to]);
  const {sum, error} = found;
  const run = form => { begin({...move, rate: form.get('rate')}).catch(complain); };
  return html`<${Form} title=${titles[way]} act=${sum?.moved ? order(way, many(sum.moved, 'message')) : ways[way].name} danger=${way === 'delete'} ready=${sum?.moved > 0} run=${run} close=${close}>
    ${way === 'move' && html`<${Target} vhost=${vhost} not=${queue} choose=${setTo} />`}
    <p id="dialog-text" aria-live="polite">${error ? html`<span class="failure">${error.message}</span>` : sum ? forecast(forever ? 'delete forever' : way, sum, queue) : countable ? 'Counting…' : 'Choose a queue.'}</p>
    ${way === 'delete' && html`<label class="check"><input type="checkbox" checked=${forever} onChange=${event => setForever(event.target.checked)} /> For ever: free the memory at once, with no way back</label>`}
    ${(way === 'replay' || way === 'move') && sum?.moved > 1 && html`<label>At most <input name="rate" type="number" min="1" max="100000" class="short" /> a second <span class="soft">(all at once, if empty)</span></label>`}
  <//>`;
}

const titles = {replay: 'Replay what failed', move: 'Move to another queue', delete: 'Delete messages', hurry: 'Deliver delayed messages now'};

const order = (way, messages) => way === 'hurry' ? `Deliver ${messages} now` : `${ways[way].name} ${messages}`;

function forecast(way, {moved, left, to}, queue) {
  const stay = left ? ` ${many(left, 'message stays', 'messages stay')}: a consumer has them, or the queue where they failed is gone.` : '';
  if (!moved) return 'No message can be moved.' + stay;
  const targets = Object.entries(to);
  const where = {
    replay: `${targets.length > 1 ? list(targets.map(([name, n]) => `${count(n)} to ${name}`)) : `${many(moved, 'message goes', 'messages go')} back to ${targets[0]?.[0]}`}, as new: with the headers that they were published with.`,
    move: `${many(moved, 'message goes', 'messages go')} from ${queue} to ${targets[0]?.[0]}.`,
    delete: `${many(moved, 'message leaves', 'messages leave')} ${queue}, and can be taken back for ten minutes.`,
    'delete forever': `${many(moved, 'message leaves', 'messages leave')} ${queue}, and cannot be taken back.`,
    hurry: `${many(moved, 'message is', 'messages are')} delivered now instead of later.`,
  }[way];
  return where + stay;
}

// Target chooses a queue by its name.
function Target({vhost, not, choose}) {
  const [text, setText] = useState('');
  const {data} = useLive(path`queues/${vhost}`, {page: 1, page_size: 20, name: text, columns: 'name'}, {every: 60_000});
  const names = (data?.items ?? []).map(q => q.name).filter(name => name !== not);
  const chosen = names.includes(text) ? text : '';
  useEffect(() => choose(chosen), [chosen]);
  return html`<label>To the queue <input list="targets" autofocus autocomplete="off" spellcheck=${false} value=${text} onInput=${event => setText(event.target.value)} /></label>
    <datalist id="targets">${names.map(name => html`<option value=${name} />`)}</datalist>
    ${data?.filtered_count === 0 && html`<p class="failure">No queue has “${text}” in its name.</p>`}`;
}
