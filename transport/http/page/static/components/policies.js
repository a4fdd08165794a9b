// These components list and edit policies and operator policies.

import {html, useEffect, useRef, useState} from '../vendor/preact.js';
import {ensureAbsent, get, path, request} from '../api.js';
import {usePolling} from '../polling.js';
import {formatBytes, formatList, pluralize} from '../format.js';
import {hasTag} from '../session.js';
import {confirm, Form, openDialog} from './dialog.js';
import {rowsOf, tableOf} from './field_table.js';
import {previewLoss, saveUnlessLossy} from './job_record_loss.js';
import {notify} from './notice.js';
import {mergeScheduling, SchedulingFields, splitScheduling} from './scheduling_fields.js';
import {FieldEditor} from './field_editor.js';
import {Table} from './table.js';
import {ErrorMessage} from './error_message.js';
import {FieldList} from './field_list.js';
import {VHostSelect} from './vhost_select.js';
import {LinkedText} from './manual_link.js';

const limitKeys = [
  'consumer-timeout',
  'delivery-limit',
  'due-from',
  'expires',
  'keep-job-bodies',
  'keep-jobs-for',
  'max-length',
  'max-length-bytes',
  'message-ttl',
  'overflow',
];

// kinds describes the two lists. Policymakers can change policies, and only administrators can
// change operator policies.
const kinds = [
  {
    apiPath: 'policies',
    name: 'policy',
    plural: 'Policies',
    tag: 'policymaker',
    example: ['message-ttl', '60000'],
    suggestions: [
      ...limitKeys,
      'alternate-exchange',
      'dead-letter-exchange',
      'dead-letter-routing-key',
      'dead-letter-strategy',
      'debounce',
      'debounce-max',
      'delayed-retry-jitter',
      'delayed-retry-max',
      'delayed-retry-min',
      'delayed-retry-multiplier',
      'delayed-retry-type',
      'max-age',
    ],
    text: 'A policy applies settings to all queues or exchanges whose names match its pattern. If several policies match, only the one with the highest priority applies.',
    empty: 'There are no policies.',
  },
  {
    apiPath: 'operator-policies',
    name: 'operator policy',
    plural: 'Operator policies',
    example: ['max-length', '100000'],
    suggestions: limitKeys,
    text: 'An operator policy lets an administrator cap the settings of queues. If a policy or a queue argument sets the same limit, the lower value applies.',
    empty: 'There are no operator policies.',
  },
];

export const Policies = () =>
  kinds.map(kind => html`<${PolicyList} key=${kind.apiPath} kind=${kind} />`);

function PolicyList({kind}) {
  const {data, error, refresh} = usePolling(kind.apiPath);
  const canChange = hasTag(kind.tag);
  const remove = async p => {
    const url = kind.apiPath + path`/${p.vhost}/${p.name}`;
    const warning = await previewLoss('DELETE', url).then(
      ({messages, records}) => `${messages} ${records}`.trim(),
      error => `Could not check whether this deletes messages or job records: ${error.message}`,
    );
    confirm({
      title: `Delete ${kind.name} ${p.name}?`,
      danger: true,
      submitLabel: `Delete ${kind.name}`,
      text: `Its settings will stop applying immediately. A matching policy with a lower priority may take its place. ${warning}`,
      run: async () => {
        await request('DELETE', url);
        notify(`Deleted ${kind.name} ${p.name}.`);
        refresh();
      },
    });
  };
  const columns = [
    {
      name: 'Name',
      cell: p => html`
        <b><bdi>${p.name}</bdi></b>
        ${p.vhost !== '/' && html` <span class="muted">in ${p.vhost}</span>`}
      `,
    },
    {name: 'Applies to', cell: p => html`${p['apply-to']} <code>${p.pattern}</code>`},
    {name: 'Definition', kind: 'wide', cell: p => html`<${FieldList} of=${p.definition} />`},
    {name: 'Priority', kind: 'number wide', cell: p => p.priority},
    ...(canChange
      ? [
          {
            name: html`<span class="sr-only">Actions</span>`,
            kind: 'actions-cell',
            cell: p => html`
              <button
                aria-label="Edit… ${p.name}"
                onClick=${() => openDialog(PolicyDialog, {kind, policy: p, refresh})}
              >
                Edit…
              </button> <button
                class="destructive"
                aria-label="Delete… ${p.name}"
                onClick=${() => remove(p)}
              >
                Delete…
              </button>
            `,
          },
        ]
      : []),
  ];
  return html`
    <div class="head">
      <h2>${kind.plural}</h2>
      ${canChange &&
      html`
        <button class="primary" onClick=${() => openDialog(PolicyDialog, {kind, refresh})}>
          New ${kind.name}…
        </button>
      `}
    </div>
    <p class="lead">${kind.text}</p>
    <${ErrorMessage} error=${error} />
    <${Table}
      caption=${kind.plural}
      columns=${columns}
      rows=${data}
      id=${p => p.vhost + '\n' + p.name}
      empty=${kind.empty}
    />
  `;
}

const formatObjects = ({queues, exchanges}) =>
  [
    (queues > 0 || exchanges === 0) && pluralize(queues, 'queue'),
    exchanges > 0 && pluralize(exchanges, 'exchange'),
  ]
    .filter(Boolean)
    .join(' and ');

// describeConflicts returns a sentence for each policy that the previewed one displaces or loses
// to. keys lists the keys of the previewed policy's definition.
function describeConflicts(kind, preview, keys) {
  const displaced = preview.displaces.map(rival => {
    const lost = Object.keys(rival.definition).filter(key => !keys.includes(key));
    const consequence = lost.length > 0 ? ` Settings lost there: ${formatList(lost)}.` : '';
    return `It displaces ${kind.name} ${rival.name} on ${formatObjects(rival)}.${consequence}`;
  });
  const winners = preview.loses_to.map(
    rival =>
      `It loses to ${kind.name} ${rival.name} (priority ${rival.priority}) on ${formatObjects(rival)}.`,
  );
  const {leaves} = preview;
  const left = leaves.queues + leaves.exchanges > 0;
  return [
    ...displaced,
    ...winners,
    ...(left ? [`It no longer applies to ${formatObjects(leaves)}.`] : []),
  ];
}

// describeKeyMemory returns the sentences about the memory that keys for existing backlogs need.
function describeKeyMemory(memory) {
  if (!memory?.messages) return [];
  const estimate =
    `Keys for ${pluralize(memory.messages, 'message')} in ${pluralize(memory.queues, 'queue')} ` +
    `need up to ${formatBytes(memory.bytes)} of memory on each node. ` +
    'This upper bound assumes a different key in each message.';
  if (!memory.exceeds_free) return [estimate];
  const warning =
    `Node ${memory.node} has only ${formatBytes(memory.free_bytes)} left below its memory ` +
    'watermark. If most keys differ, the memory alarm will block publishers, and these queues ' +
    'will deliver nothing until memory is freed or the policy is deleted.';
  return [estimate, warning];
}

// keyParameters returns the key settings for a preview. It leaves out a source that is still being
// typed, which the preview would reject.
function keyParameters(form) {
  const source = (form.get('key-from') ?? '').trim();
  return {
    ...(/^(routing-key$|header:\S)/.test(source) && {'key-from': source}),
    ...(form.has('key-ordered') && {'key-ordered': true}),
  };
}

// previewRequest returns the path and the query of the preview for the dialog's fields. The name
// matters, because it decides between policies of equal priority.
const previewRequest = (kind, form, policy) => [
  kind.apiPath +
    path`/${policy?.vhost ?? form.get('vhost')}/${policy?.name ?? form.get('name')}/preview`,
  {
    pattern: form.get('pattern'),
    'apply-to': form.get('apply'),
    priority: Number(form.get('priority')),
    ...keyParameters(form),
  },
];

// A preview matches every queue against the pattern, so it waits for a pause in typing.
const previewDelayMs = 300;

// PolicyPreview says what saving the surrounding form would do.
function PolicyPreview({kind, policy, keys}) {
  const element = useRef();
  const [target, setTarget] = useState([null]);
  useEffect(() => {
    const form = element.current.closest('form');
    let timer = 0;
    const read = () => {
      const fields = new FormData(form);
      const named = policy || (fields.get('name') && fields.get('vhost'));
      setTarget(named ? previewRequest(kind, fields, policy) : [null]);
    };
    const readSoon = () => {
      clearTimeout(timer);
      timer = setTimeout(read, previewDelayMs);
    };
    read();
    form.addEventListener('input', readSoon);
    return () => {
      clearTimeout(timer);
      form.removeEventListener('input', readSoon);
    };
  }, []);
  const {data, error} = usePolling(target[0], target[1], {intervalMs: 60_000});
  const memory = describeKeyMemory(data?.key_memory).join(' ');
  return html`
    <div ref=${element} class="policy-preview" aria-live="polite">
      ${error && html`<p class="muted">No preview: ${error.message}</p>`}
      ${data &&
      html`
        <p class="muted">This ${kind.name} applies to ${formatObjects(data.applies_to)}.</p>
        ${describeConflicts(kind, data, keys).map(
          text => html`<p class="callout warning"><${LinkedText} text=${text} /></p>`,
        )}
        ${memory &&
        html`<p class=${data.key_memory.exceeds_free ? 'callout warning' : 'muted'}>${memory}</p>`}
      `}
    </div>
  `;
}

function PolicyDialog({kind, policy: p, refresh, close}) {
  const [savedScheduling, savedOthers] = splitScheduling(p?.definition ?? {});
  const [scheduling, setScheduling] = useState(savedScheduling);
  const [settings, setSettings] = useState(() => rowsOf(savedOthers));
  const keys = [
    ...settings.map(row => row.name),
    ...Object.keys(scheduling).filter(name => scheduling[name].length !== 0),
  ];
  const run = async form => {
    const vhost = p?.vhost ?? form.get('vhost');
    const name = p?.name ?? form.get('name');
    if (!p) await ensureAbsent(kind.apiPath + path`/${vhost}/${name}`);
    // The user may have saved before the dialog showed a preview. The PUT reports any error.
    const preview = await get(...previewRequest(kind, form, p)).catch(() => null);
    const url = kind.apiPath + path`/${vhost}/${name}`;
    const body = {
      pattern: form.get('pattern'),
      'apply-to': form.get('apply'),
      priority: Number(form.get('priority')),
      definition: mergeScheduling(scheduling, tableOf(settings)),
    };
    const save = async () => {
      await request('PUT', url, {body});
      const conflicts = preview ? describeConflicts(kind, preview, keys) : [];
      const memory = preview?.key_memory?.exceeds_free ? describeKeyMemory(preview.key_memory) : [];
      notify([`Saved ${kind.name} ${name}.`, ...conflicts, ...memory].join(' '));
      refresh();
    };
    await saveUnlessLossy(await previewLoss('PUT', url, {body}), save, close);
  };
  return html`
    <${Form}
      title=${p ? `Edit ${kind.name} ${p.name}` : `New ${kind.name}`}
      submitLabel=${p ? 'Save' : `Create ${kind.name}`}
      staysOpen
      ...${{run, close}}
    >
      ${!p &&
      html`
        <div class="pair">
          <label>
            Name <input name="name" required autofocus autocomplete="off" spellcheck=${false} />
          </label>
          <${VHostSelect} />
        </div>
      `}
      <div class="pair">
        <label>
          Pattern <span class="muted">(regular expression)</span> <input
            name="pattern"
            required
            autofocus
            defaultValue=${p?.pattern ?? '.*'}
            spellcheck=${false}
            autocomplete="off"
          />
        </label>
        <label>
          Apply to <select name="apply">
            ${['queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges', 'all'].map(
              target => html`
                <option value=${target} selected=${(p?.['apply-to'] ?? 'queues') === target}>
                  ${target}
                </option>
              `,
            )}
          </select>
        </label>
        <label>
          Priority <input
            name="priority"
            type="number"
            defaultValue=${p?.priority ?? 0}
            class="short"
          />
        </label>
      </div>
      <${FieldEditor}
        title="Definition"
        rows=${settings}
        onChange=${setSettings}
        example=${kind.example}
        suggestions=${kind.suggestions}
      />
      <${SchedulingFields} draft=${scheduling} onChange=${setScheduling} />
      <${PolicyPreview} kind=${kind} policy=${p} keys=${keys} />
    <//>
  `;
}
