// Bodies and headers are shown as what they are: text, whatever it says, or bytes.

import {html} from '../vendor/preact.js';
import {bytes} from '../words.js';
import {indent} from './json.js';

// What has no shape of its own, or changes the order of what follows it, is shown by its number: a text must not look like another.
const unseen = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u009f\u200b\u202a-\u202e\u2060-\u2069\ufeff]/g;

const number = mark => 'U+' + mark.codePointAt(0).toString(16).toUpperCase().padStart(4, '0');

export function Text({text}) {
  const marks = text.match(unseen);
  if (!marks) return text;
  return text.split(unseen).flatMap((part, i) => i === 0 ? [part] : [html`<span class="unseen">${number(marks[i - 1])}</span>`, part]);
}

// brief is the beginning of a body in one line.
export function Brief({message}) {
  if (message.payload_bytes === 0) return html`<span class="soft">empty</span>`;
  if (message.payload_encoding !== 'string') return html`<span class="soft">${bytes(message.payload_bytes)}, not text</span>`;
  if (!message.payload.trim()) return html`<span class="soft">${bytes(message.payload_bytes)}, begins with white space</span>`;
  return html`<bdi><${Text} text=${message.payload.replace(/\s+/g, ' ').slice(0, 160)} /></bdi>`;
}

// Payload shows a body, or the part of it that came.
export function Payload({payload, encoding, tidy}) {
  if (encoding !== 'string') return html`<pre class="body" tabindex="0" role="region" aria-label="Body, as bytes">${dump(payload)}</pre>`;
  return html`<pre class="body" dir="auto" tabindex="0" role="region" aria-label="Body"><${Text} text=${tidy ? indent(payload) : payload} /></pre>`;
}

const dumped = 4096; // bytes

// dump writes bytes as numbers and, beside them, as the letters that they may be.
function dump(base64) {
  const raw = atob(base64.slice(0, dumped / 3 * 4));
  const lines = [];
  for (let at = 0; at < raw.length; at += 16) {
    const row = [...raw.slice(at, at + 16)];
    const numbers = row.map(c => c.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${numbers.padEnd(47)}  ${row.map(c => c >= ' ' && c <= '~' ? c : '·').join('')}`);
  }
  return lines.join('\n');
}
