// This component replaces the overview while there are no queues. It shows how to connect.

import {html, useState} from '../vendor/preact.js';
import {usePolling} from '../polling.js';
import {usePermissions} from '../permissions.js';
import {currentUser, hasTag} from '../session.js';
import {isStandby} from '../sites.js';
import {openNewQueueDialog} from './new_queue.js';
import {notify, notifyError} from './notice.js';

// Each snippet creates the queue "hello" and publishes one message to it.
const snippets = {
  Python: url => `# pip install pika
import pika

connection = pika.BlockingConnection(pika.URLParameters("${url}"))
channel = connection.channel()
channel.queue_declare("hello", durable=True)
channel.confirm_delivery()
channel.basic_publish("", "hello", b"Hello, world")
connection.close()`,
  'Node.js': url => `// npm install amqplib
const amqp = await import("amqplib");

const connection = await amqp.connect("${url}");
const channel = await connection.createConfirmChannel();
await channel.assertQueue("hello", {durable: true});
channel.sendToQueue("hello", Buffer.from("Hello, world"));
await channel.waitForConfirms();
await connection.close();`,
};

// amqpURL returns the URL of a node's AMQP listener. A listener on all interfaces has no address of
// its own, so the URL uses the host that the browser has reached.
function amqpURL(node, vhost) {
  const address = node.amqp.replace(/^(0\.0\.0\.0|\[::\])?(?=:\d+$)/, location.hostname);
  // A person who came through single sign-on has no password.
  const {name = 'USER', issuer} = currentUser.value ?? {};
  const user = encodeURIComponent(issuer ? 'USER' : name);
  return `amqp://${user}:PASSWORD@${address}/${encodeURIComponent(vhost)}`;
}

export function Onboarding({cluster, children}) {
  const can = usePermissions();
  const {data: vhosts} = usePolling('vhosts', {columns: 'name'}, {intervalMs: 60_000});
  if (vhosts?.length === 0)
    return html`
      <h1>You have no access to any virtual host</h1>
      <p class="lead">You cannot see any queues until an administrator gives you permissions.</p>
    `;
  const nodes = cluster?.nodes.filter(n => n.amqp && !isStandby(n)) ?? [];
  const vhost = vhosts?.[0].name ?? '/';
  return html`
    <h1>There are no queues yet</h1>
    <p class="lead">
      TriageMQ works with any AMQP 0-9-1 client. Applications usually declare their queues when they start, and this page then shows how their jobs are doing.
    </p>
    ${children}
    <ol class="steps">
      ${nodes.length > 0 &&
      html`
        <li class="card">
          <h2>Connect to any node</h2>
          <dl class="values">
            ${nodes.map(
              n => html`<div key=${n.id}><dt>${n.id}</dt><dd>${amqpURL(n, vhost)}</dd></div>`,
            )}
          </dl>
          <p class="more">Replace PASSWORD with the password that you signed in with.</p>
        </li>
        <li class="card">
          <${Snippet} url=${amqpURL(nodes.find(n => n.id === cluster.asked) ?? nodes[0], vhost)} />
        </li>
      `}
      ${cluster &&
      can('configure') &&
      html`
        <li class="card">
          <h2>Start without a client</h2>
          <div class="toolbar">
            <button class="primary" onClick=${openNewQueueDialog}>New queue…</button>
            ${hasTag() && html`<a class="button" href="#/admin/definitions">Import definitions</a>`}
          </div>
        </li>
      `}
    </ol>
  `;
}

function Snippet({url}) {
  const [language, setLanguage] = useState('Python');
  const code = snippets[language](url);
  const copy = () =>
    navigator.clipboard.writeText(code).then(() => notify('Copied the program.'), notifyError);
  // Browsers offer the clipboard only over HTTPS and on localhost.
  return html`
    <h2>Publish a first message</h2>
    <div class="toolbar">
      <div class="choice" role="group" aria-label="Language">
        ${Object.keys(snippets).map(
          name => html`
            <button aria-pressed=${name === language} onClick=${() => setLanguage(name)}>
              ${name}
            </button>
          `,
        )}
      </div>
      ${navigator.clipboard && html`<button onClick=${copy}>Copy</button>`}
    </div>
    <pre class="body" tabindex="0" role="region" aria-label="Example program">${code}</pre>
  `;
}
