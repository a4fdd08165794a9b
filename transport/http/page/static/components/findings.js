// These components show findings, in the node's order. Their texts contain names and errors from
// clients, and are never treated as markup.

import {html, useState} from '../vendor/preact.js';
import {routeURL} from '../router.js';
import {clusterTabOf, countOf, nameOf, placeOf, toneOf, useFindingRows, useFindings} from '../findings.js';
import {formatCount, formatDuration, formatTime, pluralize, toSentence} from '../format.js';
import {Badge} from './badge.js';
import {ErrorMessage} from './error_message.js';
import {NextSteps} from './finding_steps.js';
import {Icon} from './icon.js';
import {LinkedText, ManualLink} from './manual_link.js';

export const FindingBadges = ({findings = []}) =>
  findings.map(f => html` <${Badge} tone=${toneOf(f)}>${f.label}<//>`);

// ObjectFindings shows the findings of one kind of object, or of the object with the given name.
export function ObjectFindings({kind, vhost, name}) {
  const filter = {kind, vhost, name};
  const {data, error} = useFindingRows({...filter, page_size: 5});
  // The page itself reports a virtual host that the user cannot open.
  if (error?.status === 404 || error?.status === 401) return null;
  return html`
    <${ErrorMessage} error=${error} />
    <${FindingList} findings=${data?.items} filter=${filter} onOwnPage=${name !== undefined} />
    ${data?.page_count > 1 && html`<${AllFindingsLink} count=${countOf(data.counts)} filter=${filter} />`}
  `;
}

// ClusterFindings shows the findings that belong on one tab of the cluster's page.
export function ClusterFindings({tab}) {
  const lists = ['cluster', 'node'].map(kind => useFindings({kind, page_size: 100}));
  const findings = lists.flatMap(list => list.data?.items ?? []).filter(f => clusterTabOf(f) === tab);
  const error = lists.find(list => list.error)?.error;
  // A node of an older version has no findings, and an expired session has its own dialog.
  const isReported = error?.status !== 404 && error?.status !== 401;
  return html`
    ${isReported && html`<${ErrorMessage} error=${error} />`}
    <${FindingList} findings=${findings} />
  `;
}

export const AllFindingsLink = ({count, filter}) => html`
  <p class="more"><a href=${routeURL(['findings'], filter)}>View all ${pluralize(count, 'finding')}</a></p>
`;

// FindingList shows the rows from useFindingRows if it has their filter. Without a filter, it folds
// nothing. It leaves out the name of the object if it is onOwnPage.
export function FindingList({findings = [], filter, onOwnPage}) {
  // A row keeps its state while other findings come and go. Several can have the same fields.
  const seen = new Map();
  const keyOf = f => {
    const id = [f.code, f.kind, f.vhost, f.name, f.part].join('\n');
    seen.set(id, (seen.get(id) ?? 0) + 1);
    return id + '\n' + seen.get(id);
  };
  const causes = findings.flatMap(f => f.cause ?? []);
  const row = f =>
    filter && f.fold
      ? html`<${Fold} key=${f.fold.key} first=${f} ...${{causes, filter, onOwnPage}} />`
      : html`<${Finding} key=${keyOf(f)} finding=${f} onOwnPage=${onOwnPage} />`;
  return (
    findings.length > 0 &&
    html`<ul class="findings ${onOwnPage ? 'own' : ''}" aria-label="Findings">${findings.map(row)}</ul>`
  );
}

const Severity = ({of: f}) => html`
  <span class="severity" role="img" aria-label=${f.severity} title=${f.severity}><${Icon} name=${toneOf(f)} /></span>
`;

const LearnMore = ({about: f}) =>
  html`<${ManualLink} page=${f.docs} label="Learn more about ${f.label}"><span class="nowrap">Learn more</span><//>`;

// A summary that begins with the name of a node is not capitalized.
const beginsWithName = f => f.kind === 'node' && f.summary.startsWith(f.name);

function Finding({finding: f, onOwnPage}) {
  const [isOpen, setOpen] = useState(false);
  const place = placeOf(f);
  const name = place.name ?? (nameOf(f) || f.kind);
  const vhost = f.kind === 'vhost' ? place.vhost : f.vhost;
  const seconds = Math.max(Date.now() - new Date(f.since), 0) / 1000;
  const actions = actionsOf(f);
  return html`
    <li class=${toneOf(f)} data-code=${f.code}>
      <${Severity} of=${f} />
      <div class="about">
        ${!onOwnPage &&
        html`
          <p>
            <a class="name" href=${place.url}><bdi>${name}</bdi></a>
            ${vhost && vhost !== '/' && html` <span class="muted">in ${vhost}</span>`}
          </p>
        `}
        <${Badge} tone=${toneOf(f)}>${f.label}<//>
        <time class="muted small" datetime=${f.since} title="Since ${formatTime(f.since)}">
          for ${formatDuration(seconds)}
        </time>
      </div>
      <div class="what">
        <p class="summary ${beginsWithName(f) ? '' : 'sentence'}"><${LinkedText} text=${f.summary} /></p>
        <p class="note">
          ${f.impact && html`<${LinkedText} text=${toSentence(f.impact)} />`}
          ${onOwnPage && place.title && html` <a href=${place.url} onClick=${scrollToTabs}>View ${place.title}</a>`}
          ${' '}<${LearnMore} about=${f} />
        </p>
        ${f.cause && html`<${Cause} cause=${f.cause} />`}
      </div>
      ${actions.length > 0 &&
      html`
        <button
          class="quiet"
          aria-expanded=${isOpen}
          aria-label="Next steps for ${name}: ${f.label}"
          onClick=${() => setOpen(!isOpen)}
        >
          Next steps<${Icon} name="expand" />
        </button>
        <${NextSteps} actions=${actions} hidden=${!isOpen} />
      `}
    </li>
  `;
}

// The charts above the tabs can fill the screen.
const scrollToTabs = () => document.querySelector('.tabs')?.scrollIntoView();

// actionsOf puts the steps against the cause first, and lists each step once.
function actionsOf(f) {
  const all = [...(f.cause?.actions ?? []), ...f.actions];
  return [...new Map(all.map(a => [`${a.text}\n${a.command}`, a])).values()];
}

const Cause = ({cause: c}) => html`
  <p class="cause" data-code=${c.code}>
    <b>Cause:</b> <${LinkedText} text=${c.summary} url=${placeOf(c).url} />
    ${' '}<span class="small"><${LearnMore} about=${c} /></span>
  </p>
`;

// Fold is one row for findings that differ only in their object.
function Fold({first, causes, filter, onOwnPage}) {
  const [isOpen, setOpen] = useState(false);
  const {summary, count, names = []} = first.fold;
  const others = count > names.length ? ` and ${formatCount(count - names.length)} more` : '';
  return html`
    <li class="fold ${toneOf(first)}" data-code=${first.code}>
      <${Severity} of=${first} />
      <div class="about"><p class="name sentence">${summary}</p></div>
      <div class="what">
        <p>${names.map((name, i) => html`${i > 0 && ', '}<bdi>${name}</bdi>`)}${others}</p>
        <p class="note"><${LearnMore} about=${first} /></p>
      </div>
      <button class="quiet" aria-expanded=${isOpen} aria-label="Show each: ${summary}" onClick=${() => setOpen(!isOpen)}>
        Show each<${Icon} name="expand" />
      </button>
      ${isOpen && html`<${FoldedFindings} ...${{first, causes, filter, onOwnPage}} />`}
    </li>
  `;
}

const unfoldedMax = 20;

function FoldedFindings({first: {code, severity, kind, fold}, causes, filter, onOwnPage}) {
  const sameCode = {...filter, code, severity, kind};
  const {data, error} = useFindings({...sameCode, page_size: unfoldedMax});
  // A list of one code has no effects, so the node also folds the findings that are their causes.
  const isCause = f => causes.some(c => c.code === f.code && c.path === f.path && c.name === f.name);
  const findings = data?.items.filter(f => f.fold?.key === fold.key && !isCause(f));
  return html`
    <div class="folded" aria-busy=${!data && !error}>
      <${ErrorMessage} error=${error} />
      <${FindingList} findings=${findings} onOwnPage=${onOwnPage} />
      ${data?.page_count > 1 && html`<${AllFindingsLink} count=${data.filtered_count} filter=${sameCode} />`}
    </div>
  `;
}
