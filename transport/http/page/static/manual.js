// This module says which page of the manual explains each view. A page's path in the repository is
// also its URL, relative to the web UI. Each is written in full, so that testing/lint checks it.

export const manualURL = 'docs/';

export const signInHelp = 'docs/operations/web-ui.md#signing-in';

// helpPages is keyed by the first segment of a view's URL, and by its tab if that has its own page.
const helpPages = new Map([
  ['', 'docs/operations/web-ui.md'],
  ['findings', 'docs/reference/findings.md'],
  ['find', 'docs/jobs/find.md'],
  ['jobs', 'docs/jobs/find.md#list-running-waiting-or-failed-jobs'],
  ['jobs/retrying', 'docs/jobs/retries.md'],
  ['jobs/scheduled', 'docs/jobs/run-later.md'],
  ['jobs/finished', 'docs/jobs/find.md#keep-finished-jobs'],
  ['jobs/batches', 'docs/jobs/batches.md'],
  ['jobs/types', 'docs/jobs/find.md#see-run-times-and-failure-rates'],
  ['jobs/records', 'docs/jobs/find.md#keep-finished-jobs'],
  ['batches', 'docs/jobs/batches.md'],
  ['dead', 'docs/jobs/dead-letters.md'],
  ['queues', 'docs/jobs/manage.md'],
  ['queues/jobs', 'docs/jobs/find.md#see-run-times-and-failure-rates'],
  ['queues/keys', 'docs/jobs/fair-share.md'],
  ['queues/consumers', 'docs/jobs/worker.md'],
  ['queues/bindings', 'docs/jobs/pub-sub.md'],
  ['queues/settings', 'docs/jobs/queue-settings.md'],
  ['schedules', 'docs/jobs/cron.md'],
  ['streams', 'docs/events/streams.md'],
  ['streams/partitions', 'docs/events/kafka.md'],
  ['streams/bindings', 'docs/jobs/pub-sub.md'],
  ['groups', 'docs/events/kafka.md#use-a-consumer-group-and-see-its-lag'],
  ['feeds', 'docs/events/feeds.md'],
  ['transactions', 'docs/events/kafka-transactions.md#find-and-abort-a-transaction'],
  ['connections', 'docs/jobs/worker.md'],
  ['cluster', 'docs/operations/nodes.md'],
  ['cluster/sites', 'docs/operations/standby.md'],
  ['cluster/backups', 'docs/operations/backup.md'],
  ['exchanges', 'docs/jobs/pub-sub.md'],
  ['admin', 'docs/operations/users.md'],
  ['admin/policies', 'docs/jobs/queue-settings.md#configure-many-queues-with-a-policy'],
  ['admin/vhosts', 'docs/operations/quotas.md'],
  ['admin/access-keys', 'docs/operations/users.md#create-rotate-or-revoke-an-access-key'],
  ['admin/definitions', 'docs/reference/http-api.md#definitions'],
  ['admin/audit', 'docs/reference/routes.md#read-the-audit-log'],
]);

// helpPageOf returns the page for the segments of a URL. The tab of a section follows its first
// segment, and the tab of an object follows its virtual host and name.
export function helpPageOf([first = '', ...names]) {
  const tab = names.length === 1 ? names[0] : names[2];
  return helpPages.get(`${first}/${tab}`) ?? helpPages.get(first) ?? manualURL;
}

// Texts can contain words from clients, so a reference must not be able to lead anywhere else. It
// has no scheme, host, query or dot segment, and is not the end of a longer path.
const reference = /(?<![\w./:-])(docs\/(?:[a-z0-9-]+\/)*[\w-]+\.md(?:#[\w-]+)?)(?![\w/#-]|\.\w)/;

// splitReferences returns the parts of a text. Those with an odd index are pages of the manual.
export const splitReferences = text => text.split(reference);

export const isManualPage = text => typeof text === 'string' && splitReferences(text)[1] === text;
