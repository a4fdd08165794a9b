// The first screen: what is late, what failed.

import {html, useEffect, useState} from '../vendor/preact.js';
import {to} from '../address.js';
import {useLive} from '../live.js';
import {DeadTable} from '../parts/dead_table.js';
import {QueueTable, queueColumns} from '../parts/queue_table.js';
import {Trouble} from '../parts/trouble.js';
import {useTitle} from '../title.js';
import {count, many, span} from '../words.js';

const lateAfter = 5; // seconds that a message has waited
const shown = 12, asked = 50; // queues
const patience = 400; // ms that what is late waits for what failed

const whatIsLate = ['queues', {late: lateAfter, page: 1, page_size: asked, sort: 'oldest_message_age', sort_reverse: true, columns: queueColumns}], whatFailed = ['dead-letters'];
export const firstQuestions = [whatIsLate, whatFailed];

export function Now() {
  const queues = useLive(...whatIsLate), dead = useLive(...whatFailed);
  const impatient = useDelay(patience); // a million dead letters take a second to count
  const late = queues.data && (dead.data || impatient) ? queues.data.items.filter(q => !isDeadLetterQueue(q, dead.data?.groups ?? [])) : undefined;
  const lateCount = late && queues.data.filtered_count - (queues.data.items.length - late.length);
  const failed = dead.data?.groups.reduce((sum, g) => sum + g.count, 0);
  useTitle([lateCount && `${count(lateCount)} late`, failed && `${count(failed)} failed`].filter(Boolean).join(', '));
  useEffect(() => { if (late) performance.mark('told'); }, [!late]); // for a browser's own measurements
  return html`
    <h1 elementtiming="told">${late ? headline(late, lateCount, failed) : ' '}</h1>
    <${Trouble} error=${queues.error ?? dead.error} />
    <section aria-labelledby="late">
      <h2 id="late">Late</h2>
      <${QueueTable} caption="Queues, the latest first" queues=${late?.slice(0, shown)} empty="No message has waited longer than five seconds." />
      <p class="more">${lateCount > shown && `${count(lateCount - shown)} more are late. `}<a href=${to(['queues'])}>${queues.data ? `All ${many(queues.data.total_count, 'queue')}` : 'All queues'}</a></p>
    </section>
    <section aria-labelledby="failed">
      <h2 id="failed">Failed</h2>
      <${DeadTable} groups=${dead.data?.groups.slice(0, shown)} />
      ${dead.data?.groups.length > shown && html`<p class="more"><a href=${to(['dead'])}>All ${count(dead.data.groups.length)} groups</a></p>`}
      ${dead.data?.complete === false && html`<p class="soft">There are more dead letters than could be counted in five seconds.</p>`}
    </section>`;
}

function useDelay(ms) {
  const [over, end] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => end(true), ms);
    return () => clearTimeout(timer);
  }, []);
  return over;
}

function headline(late, lateCount, failed) {
  if (!late.length && !failed) return 'Nothing is late, and nothing has failed.';
  const waiting = late.reduce((sum, q) => sum + q.messages_ready, 0);
  return [
    late.length ? `${many(lateCount, 'queue is late', 'queues are late')}: ${lateCount > late.length ? 'more than ' : ''}${many(waiting, 'message waits', 'messages wait')}, the oldest for ${span(late[0].oldest_message_age)}.` : 'Nothing is late.',
    failed ? `${many(failed, 'message has', 'messages have')} failed.` : failed === 0 ? 'Nothing has failed.' : '',
  ].join(' ');
}

// isDeadLetterQueue tells queues that keep what failed: those wait for a person, and are told of below.
function isDeadLetterQueue(queue, groups) {
  const dead = groups.filter(g => g.queue === queue.name && g.vhost === queue.vhost).reduce((sum, g) => sum + g.count, 0);
  return ['triagemq.dead', 'triagemq.deleted'].includes(queue.name) || dead > 0 && dead >= queue.messages_ready;
}
