// What was moved lately, by whom, and the way back.

import {html} from '../vendor/preact.js';
import {path} from '../ask.js';
import {useLive} from '../live.js';
import {cancel, outcome, undo, wayOf} from '../moves.js';
import {count, moment} from '../words.js';
import {complain} from './notice.js';
import {Table} from './table.js';
import {Progress} from './under_way.js';

// RecentMoves lists those of all virtual hosts that the user sees.
export function RecentMoves() {
  const {data} = useLive('vhosts', {page: 1, page_size: 20, columns: 'name'}, {every: 60_000});
  return data?.items.map(v => html`<${Moves} key=${v.name} vhost=${v.name} />`) ?? null;
}

const columns = moves => [
  {name: 'When', kind: 'count', cell: m => moment(m.started)},
  {name: 'Who', kind: 'wide', cell: m => html`<bdi>${m.user}</bdi>`},
  {name: 'From', kind: 'wide', cell: m => html`<bdi>${m.queue || '–'}</bdi>`},
  {name: 'What', cell: m => m.state === 'running' ? html`<${Progress} move=${m} />` : m.state === 'failed' ? html`<span class="bad">${wayOf(m.way).name}: ${m.reason}</span> after ${count(m.moved)}` : outcome(m)},
  {name: html`<span class="heard">What to do</span>`, kind: 'acts-cell', cell: m => {
    if (m.state === 'running') return html`<button onClick=${() => cancel(m).catch(complain)}>Stop</button>`;
    const undone = moves.some(other => other.undoes === m.name);
    return !wayOf(m.way).final && m.moved > 0 && !undone && html`<button aria-label="Undo ${moment(m.started)}: ${outcome(m)}" onClick=${() => undo(m).catch(complain)}>Undo</button>`;
  }},
];

function Moves({vhost}) {
  const {data: moves} = useLive(path`moves/${vhost}`);
  if (!moves?.length) return null;
  return html`<h2>Moved lately${vhost !== '/' && ` in ${vhost}`}</h2><${Table} caption="Moves, the last first" columns=${columns(moves)} rows=${moves.slice(0, 20)} id=${m => m.name} />`;
}
