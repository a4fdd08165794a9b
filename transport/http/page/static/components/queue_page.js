// This component is the frame that the pages of queues and streams share.

import {html, useLayoutEffect} from '../vendor/preact.js';
import {currentRoute, routeURL} from '../router.js';
import {useStore} from '../store.js';
import {useTitle} from '../title.js';
import {ErrorMessage} from './error_message.js';
import {ObjectFindings} from './findings.js';
import {QueueBadges} from './queue_table.js';
import {SkipLink} from './skip_link.js';
import {Tabs} from './tabs.js';

// useRedirect moves to the same object in another section if isNeeded. A link often cannot know
// whether a name belongs to a queue or to a stream.
export function useRedirect(isNeeded, section) {
  useLayoutEffect(() => {
    if (isNeeded) location.replace(routeURL([section, ...currentRoute.value.segments.slice(1)]));
  }, [isNeeded]);
}

// QueuePage shows its children above the tabs, each of which is [segment, title, view]. queue is
// the API object, or undefined while it is loading.
export function QueuePage({section, vhost, name, queue, error, tabs, Actions, children}) {
  const {segments} = useStore(currentRoute);
  useTitle(name);
  if (error?.status === 404)
    return html`
      <h1><bdi>${name}</bdi></h1>
      <${ErrorMessage} error=${error} />
      <p><a href=${routeURL([section])}>View all ${section}</a></p>
    `;
  const [, tabTitle, Tab] = tabs.find(([segment]) => segment === (segments[3] ?? '')) ?? tabs[0];
  const links = tabs.map(([segment, title]) => ({name: title, url: routeURL([section, vhost, name, ...(segment ? [segment] : [])])}));
  return html`
    <${SkipLink} to="#tab">Skip to ${tabTitle.toLowerCase()}<//>
    <p class="crumb"><a href=${routeURL([section])}>← ${section === 'streams' ? 'Streams' : 'Queues'}</a></p>
    <div class="head">
      <div class="title">
        <h1><bdi>${name}</bdi>${vhost !== '/' && html` <span class="muted">in ${vhost}</span>`}</h1>
        ${queue && html`<${QueueBadges} queue=${queue} />`}
      </div>
      ${queue && html`<${Actions} queue=${queue} />`}
    </div>
    <${ErrorMessage} error=${error} />
    <${ObjectFindings} kind=${section === 'streams' ? 'stream' : 'queue'} vhost=${vhost} name=${name} />
    ${children}
    <${Tabs} label=${section === 'streams' ? 'Stream sections' : 'Queue sections'} links=${links} current=${tabTitle} />
    <section id="tab" tabindex="-1" aria-label=${tabTitle}>
      <${Tab} vhost=${vhost} queue=${name} details=${queue} />
    </section>
  `;
}
