// This module asks the node which job records and messages a change would delete.

import {request} from '../api.js';
import {confirm} from './dialog.js';

// previewLoss sends the dry run of a request. It returns one warning about messages and one about
// job records, which are '' if none would be deleted.
export async function previewLoss(method, url, {query, body} = {}) {
  try {
    const reply = await request(method, url, {query: {...query, dry_run: true}, body});
    return {messages: reply.warning ?? '', records: reply.job_records.warning};
  } catch (error) {
    // A load balancer can send the request to a node that has not been upgraded yet.
    if (error.status === 400 && error.message.startsWith('dry_run:'))
      return {
        messages: '',
        records: 'The node runs an older version, which cannot say whether this change deletes job records.',
      };
    throw error;
  }
}

// recordLossWarning is like previewLoss for a request that can delete only job records.
export const recordLossWarning = async (...change) => (await previewLoss(...change)).records;

// saveUnlessLossy is like saveUnlessWarned for the result of previewLoss.
export async function saveUnlessLossy({messages, records = ''}, save, close) {
  if (!messages) {
    await saveUnlessWarned(records, save, close);
    return;
  }
  confirm({
    title: 'Save and risk losing messages?',
    text: `${messages} ${records}`.trim(),
    submitLabel: 'Save anyway',
    danger: true,
    run: save,
  });
}

// saveUnlessWarned finishes a form that has staysOpen. Without a warning, it saves and closes the
// form. Otherwise it replaces the form with a confirmation.
export async function saveUnlessWarned(warning, save, close) {
  if (warning === '') {
    await save();
    close();
    return;
  }
  confirm({
    title: 'Delete existing job records?',
    text: warning,
    submitLabel: 'Save and delete job records',
    danger: true,
    run: save,
  });
}
