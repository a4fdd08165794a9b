// Exchanges, and where each leads.

import {html} from '../vendor/preact.js';
import {delayedIn, here, to} from '../address.js';
import {ask, exchangeSegment, path} from '../ask.js';
import {useLive} from '../live.js';
import {confirm} from '../parts/dialog.js';
import {Messages} from '../parts/messages.js';
import {NameFilter} from '../parts/name_filter.js';
import {askForExchange} from '../parts/new_exchange.js';
import {say} from '../parts/notice.js';
import {askToPublish} from '../parts/publish.js';
import {Routes} from '../parts/routes.js';
import {Pages, Table} from '../parts/table.js';
import {Trouble} from '../parts/trouble.js';
import {Values} from '../parts/values.js';
import {useRights} from '../rights.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {many, rate} from '../words.js';

const nameOf = x => x.name || 'amq.default';
const comes = x => x.message_stats?.publish_in_details.rate ?? 0, goes = x => x.message_stats?.publish_out_details.rate ?? 0;

const columns = [
  {name: 'Exchange', sort: 'name', cell: x => html`<a class="name" href=${to(['exchanges', x.vhost, nameOf(x)])}><bdi>${nameOf(x)}</bdi></a>${x.vhost !== '/' && html` <span class="soft">in ${x.vhost}</span>`}`},
  {name: 'Type', sort: 'type', cell: x => x.type},
  {name: 'In, a second', sort: 'message_stats.publish_in_details.rate', kind: 'number', cell: x => rate(comes(x))},
  {name: 'Out, a second', sort: 'message_stats.publish_out_details.rate', kind: 'number wide', cell: x => rate(goes(x))},
  {name: 'Kind', kind: 'wide', cell: x => [x.durable ? 'durable' : 'transient', x.internal && 'internal', x.auto_delete && 'deleted with its last binding'].filter(Boolean).join(', ')},
];

export function Exchanges() {
  const {query} = useStore(here);
  const name = query.get('name') ?? '', by = query.get('sort') ?? 'message_stats.publish_in_details.rate', down = !query.get('up'); // the busiest first: each virtual host has seven that are rarely used
  const {data, error} = useLive('exchanges', {page: query.get('page') ?? 1, page_size: 50, name, sort: by, sort_reverse: down});
  useTitle('Exchanges');
  const may = useRights();
  return html`<div class="head"><h1>Exchanges</h1>${may('configure') && html`<button onClick=${askForExchange}>New exchange…</button>`}</div>
    <${NameFilter} name=${name} what="exchanges by name" />
    <${Trouble} error=${error} />
    <${Table} caption="Exchanges" columns=${columns} rows=${data?.items} id=${x => x.vhost + '\n' + x.name} sorted=${{by, down}} empty="No exchange has that in its name." />
    <${Pages} list=${data} what="exchanges" />`;
}

export function Exchange({names: [vhost, name]}) {
  const segment = exchangeSegment(name);
  const {data: x, error} = useLive(path`exchanges/${vhost}/${segment}`);
  useTitle(name);
  const may = useRights(vhost);
  const isOurs = name.startsWith('amq.');
  const waiting = x?.messages_delayed ? `${many(x.messages_delayed, 'message waits', 'messages wait')} in it` : '';
  const remove = () => confirm({
    title: `Delete the exchange ${name}?`, danger: true, act: 'Delete it',
    text: (waiting && `${waiting}, and will be lost. `) + 'Whoever publishes to it then gets an error. Its bindings go with it; queues and their messages stay.',
    run: async () => {
      await ask('DELETE', path`exchanges/${vhost}/${segment}`);
      say(`${name} is deleted.`);
      location.hash = '#/exchanges';
    },
  });
  return html`<p class="crumb"><a href="#/exchanges">← Exchanges</a></p>
    <div class="head"><h1><bdi>${name}</bdi></h1><div class="acts">
      ${may('write', name) && html`<button onClick=${() => askToPublish(vhost, name === 'amq.default' ? '' : name, '')}>Publish…</button>`}
      ${!isOurs && may('configure', name) && html`<button onClick=${remove}>Delete the exchange…</button>`}
    </div></div>
    <${Trouble} error=${error} />
    ${x && html`<p class="lead">${rules[x.type] ?? `It is of the type ${x.type}.`} ${rate(comes(x))} messages come in a second, and ${rate(goes(x))} copies go out. ${waiting && waiting + '.'}</p>`}
    ${x && (x.name === '' ? html`<p class="empty">It leads to every queue by its name.</p>` : html`<${Routes} exchange=${x} />`)}
    ${waiting && may('read', name) && html`<h2>Messages that wait</h2><${Messages} vhost=${vhost} queue=${delayedIn + name} />`}
    ${x && Object.keys(x.arguments).length > 0 && html`<h2>Arguments</h2><${Values} of=${x.arguments} />`}`;
}

const rules = {
  direct: 'A message goes where a binding has exactly its routing key.',
  fanout: 'Every message goes everywhere that is bound.',
  topic: 'A message goes where the pattern of a binding fits its routing key: * is a word, # any number of them.',
  headers: 'A message goes where its headers are those of a binding.',
  'x-delayed-message': 'Messages wait here for as long as they ask to, and are routed then.',
};
