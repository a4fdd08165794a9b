// This component exports and imports definitions, in RabbitMQ's format.

import {html, useState} from '../vendor/preact.js';
import {request} from '../api.js';
import {refreshAll} from '../polling.js';
import {formatList, pluralize} from '../format.js';
import {openDialog} from './dialog.js';
import {ImportDialog} from './import_dialog.js';
import {LinkedText} from './manual_link.js';

export function Definitions() {
  return html`
    <p class="lead">
      Definitions are the virtual hosts, users, permissions, policies, queues, exchanges and bindings of a cluster. They do not include messages. The file format is the same as RabbitMQ’s.
    </p>
    <div class="cards">
      <section class="card" aria-labelledby="export">
        <h2 id="export">Export</h2>
        <p class="more">The file contains the users’ password hashes, so keep it private.</p>
        <a class="button" href="api/definitions" download="definitions.json">
          Download definitions
        </a>
      </section>
      <${Import} />
    </div>
  `;
}

function Import() {
  const [report, setReport] = useState(null);
  const send = async file => {
    try {
      // The node receives the file's bytes, so that its errors refer to the file's own lines.
      setReport(await request('POST', 'definitions', {query: {report: true}, body: file}));
    } catch (error) {
      const partial = partialReport(error);
      if (!partial) throw error;
      setReport(partial);
    } finally {
      // An import that refuses some entries still imports the others.
      refreshAll();
    }
  };
  const ask = event => {
    event.preventDefault();
    const [file] = event.target.elements.file.files;
    setReport(null);
    openDialog(ImportDialog, {file, run: () => send(file)});
  };
  return html`
    <form class="card" aria-labelledby="import" onSubmit=${ask}>
      <h2 id="import">Import</h2>
      <p class="more">
        Existing queues, exchanges and bindings stay as they are. Nothing is deleted. You see what would change before anything is imported.
      </p>
      <div class="toolbar">
        <input type="file" name="file" aria-label="Definitions file" required />
        <button class="primary">Import…</button>
      </div>
      <div class="report" role="status">${report && html`<${Report} ...${report} />`}</div>
    </form>
  `;
}

// partialReport returns the report of an import that refused some entries, or else null.
function partialReport(error) {
  try {
    const report = JSON.parse(error.body);
    // The list of refused entries may be incomplete, but the reason begins with their number.
    return report.refused ? {...report, refusals: parseInt(report.reason)} : null;
  } catch {
    return null;
  }
}

// refusedShownMax limits the refused entries that the report shows.
const refusedShownMax = 10;

// nouns has the singular and plural of the sections for which the API's name does not do.
const nouns = {
  vhosts: ['virtual host', 'virtual hosts'],
  policies: ['policy', 'policies'],
  vhost_quotas: ['set of quotas', 'sets of quotas'],
  job_records: ['setting for job records', 'settings for job records'],
};

function countOf([section, n]) {
  const plural = section.replaceAll('_', ' ');
  return pluralize(n, ...(nouns[section] ?? [plural.replace(/s$/, ''), plural]));
}

const listCounts = counts =>
  formatList(
    Object.entries(counts)
      .filter(([, n]) => n > 0)
      .map(countOf),
  );

function Report({imported, existing, warnings, refused = [], refusals = 0}) {
  const [counts, unchanged] = [imported, existing].map(listCounts);
  return html`
    <p class="callout ${counts && !refusals ? 'good' : 'warning'}">
      ${counts
        ? `Imported ${counts}.`
        : unchanged || refusals
          ? 'Nothing was imported.'
          : 'Nothing was imported, because the file contains no definitions.'}
      ${unchanged && ` ${unchanged} already existed.`}
      ${refusals > 0 && ` ${pluralize(refusals, 'definition was', 'definitions were')} refused.`}
    </p>
    ${refused
      .slice(0, refusedShownMax)
      .map(({definition, reason}) => html`<p class="failure">${definition}: <${LinkedText} text=${reason} /></p>`)}
    ${warnings?.map(text => html`<p class="callout warning sentence"><${LinkedText} text=${text} /></p>`)}
  `;
}
