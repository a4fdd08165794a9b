// These components draw the icons and the brand mark. Both are decorative, so screen readers skip
// them.

import {html} from '../vendor/preact.js';

const circle = 'M12 3a9 9 0 1 0 0 18a9 9 0 1 0 0-18';

// Each icon is one stroked path on a grid of 24 by 24 units.
const paths = {
  overview: 'M3 12h4l3-8 4 16 3-8h4',
  queues: 'M4 6h16M4 12h16M4 18h10',
  jobs: 'M3 7l2 2 3-4M3 17l2 2 3-4M12 7h9M12 17h9',
  schedules: circle + 'M12 7v5l3 2',
  streams: 'M3 7c3-3 6 3 9 0s6 3 9 0M3 12c3-3 6 3 9 0s6 3 9 0M3 17c3-3 6 3 9 0s6 3 9 0',
  clients: 'M9 3v5M15 3v5M6 8h12v4a6 6 0 0 1-12 0zM12 18v3',
  cluster: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  settings: 'M4 7h9M17 7h3M4 17h3M11 17h9M13 4v6h4V4zM7 14v6h4v-6z',
  manual: 'M12 6c-2-2-5-2-9-2v14c4 0 7 0 9 2c2-2 5-2 9-2V4c-4 0-7 0-9 2v14',
  help: circle + 'M9.5 9.5a2.5 2.5 0 1 1 3.7 2.2c-.8.5-1.2 1-1.2 1.8M12 17h.01',
  good: circle + 'M8 12.5l3 3 5-6',
  warning: 'M12 3L2 20h20zM12 10v4M12 17h.01',
  info: circle + 'M12 8h.01M12 11.5v5',
  bad: circle + 'M12 7.5v5M12 16h.01',
  search: 'M11 4a7 7 0 1 0 0 14a7 7 0 1 0 0-14M16 16l5 5',
  expand: 'M8 10l4 4 4-4',
};

export const Icon = ({name}) =>
  html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d=${paths[name]} /></svg>`;

export const BrandMark = () =>
  html`<img class="mark" src=${new URL('./icon.svg', import.meta.url).href} alt="" />`;
