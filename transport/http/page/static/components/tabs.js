// These components render a row of tabs, and the frame of a section that consists of tabs.

import {html, useEffect, useRef} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {hasTag} from '../session.js';
import {useTitle} from '../title.js';

// useCurrentInView returns the ref for a row of links that scrolls sideways on a phone. It centers
// the current link whenever key changes.
export function useCurrentInView(key) {
  const row = useRef();
  useEffect(() => {
    const link = row.current.querySelector('[aria-current]');
    if (link) row.current.scrollLeft = link.offsetLeft - (row.current.clientWidth - link.offsetWidth) / 2;
  }, [key]);
  return row;
}

// Tabs shows links, each of which is {name, url, note}. current is the name of one of them.
export function Tabs({label, links, current}) {
  const row = useCurrentInView(current);
  return html`
    <nav class="tabs" aria-label=${label} ref=${row}>
      ${links.map(
        ({name, url, note}) => html`
          <a key=${name} href=${url} aria-current=${name === current ? 'page' : undefined}>${name}${note}</a>
        `,
      )}
    </nav>
  `;
}

// TabbedSection shows the tab with the given path, or else the first one that the user may see. A
// tab is {path, name, view}, and optionally has a title for the browser, a query for its link, a
// note after its name and properties for its view. A tab with tags is shown only to administrators
// and to users who have one of those tags.
export function TabbedSection({name, tabs, path}) {
  const visible = tabs.filter(t => !t.tags || hasTag(...t.tags));
  const tab = visible.find(t => t.path === path) ?? visible[0];
  useTitle(tab.title ?? tab.name);
  const links = visible.map(t => ({...t, url: routeURL(t.path.split('/'), t.query)}));
  return html`
    <h1>${name}</h1>
    <${Tabs} label="${name} sections" links=${links} current=${tab.name} />
    <${tab.view} ...${tab.properties} />
  `;
}
