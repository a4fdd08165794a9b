// This module asks the node which job records a change would delete.

import {request} from '../api.js';
import {confirm} from './dialog.js';

// recordLossWarning sends the dry run of a request. It returns '' if no records would be deleted.
export async function recordLossWarning(method, url, {query, body} = {}) {
  try {
    const reply = await request(method, url, {query: {...query, dry_run: true}, body});
    return reply.job_records.warning;
  } catch (error) {
    // A load balancer can send the request to a node that has not been upgraded yet.
    if (error.status === 400 && error.message.startsWith('dry_run:'))
      return 'The node runs an older version, which cannot say whether this change deletes job records.';
    throw error;
  }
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
