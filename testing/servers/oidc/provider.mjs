// This program runs oidc-provider on loopback, for tests and for trying single sign-on. Anybody
// can sign in as any account, and nothing survives a restart.
//
// Usage: node provider.mjs --modules DIR [--port 9400] [--token-seconds 300]

import {generateKeyPairSync, randomUUID} from 'node:crypto';
import {createServer} from 'node:http';
import {createRequire} from 'node:module';
import {resolve} from 'node:path';
import {text} from 'node:stream/consumers';
import {pathToFileURL} from 'node:url';
import {parseArgs} from 'node:util';

const {values: options} = parseArgs({
  options: {
    modules: {type: 'string'},
    port: {type: 'string', default: '9400'},
    'token-seconds': {type: 'string', default: '300'},
  },
});
const library = createRequire(resolve(options.modules, 'package.json')).resolve('oidc-provider');
const {default: Provider} = await import(pathToFileURL(library));

// Browsers treat localhost and 127.0.0.1 as different sites, like a provider and a real cluster.
const issuer = `http://localhost:${options.port}`;
const audience = 'triagemq';
const resource = 'urn:triagemq';
const tokenSeconds = Number(options['token-seconds']);
const daySeconds = 24 * 60 * 60;

const allObjects = 'triagemq.configure:*/* triagemq.write:*/* triagemq.read:*/*';
const accounts = new Map(
  Object.entries({
    admin: {
      about: 'may do everything',
      groups: ['admins'],
      scope: `triagemq.tag:administrator ${allObjects}`,
    },
    monitor: {
      about: 'may see everything and read messages',
      groups: ['monitors'],
      scope: 'triagemq.tag:monitoring triagemq.read:*/*',
    },
    developer: {about: 'has only the group "developers"', groups: ['developers']},
    visitor: {about: 'has no rights', groups: []},
  }),
);

const callback = '/api/sign-on/callback';
const forPeople = {redirect_uris: [`http://127.0.0.1${callback}`]};
const forPrograms = {grant_types: ['client_credentials'], response_types: []};
const opaqueClient = 'triagemq-opaque';
const clients = [
  {
    ...forPeople,
    client_id: 'triagemq-login',
    token_endpoint_auth_method: 'none',
    grant_types: [
      'authorization_code',
      'refresh_token',
      'urn:ietf:params:oauth:grant-type:device_code',
    ],
  },
  // This client gets opaque access tokens and no refresh tokens, so only its ID tokens are useful.
  {...forPeople, client_id: opaqueClient, client_secret: 'secret'},
  {...forPrograms, client_id: 'worker', client_secret: 'secret'},
  {...forPrograms, client_id: 'mailer', client_secret: 'secret'},
];

const escapeHTML = value => String(value).replace(/[&<>"']/g, c => `&#${c.charCodeAt(0)};`);

// The library's own pages load a font from the network, so every page is replaced.
function showPage(ctx, title, content) {
  ctx.type = 'html';
  ctx.body = `<!doctype html>
    <html lang="en">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <link rel="icon" href="data:,">
    <title>${title}</title>
    <body style="font-family: sans-serif; max-width: 30em; margin: 3em auto">
    <h1>${title}</h1>
    ${content}`;
}

const submit = (form, label, attributes = '') =>
  `<button form="op.${form}" ${attributes}>${label}</button>`;

// grantEverything replaces the consent page.
async function grantEverything(ctx) {
  const {provider, client, session, params} = ctx.oidc;
  const grant = new provider.Grant({clientId: client.clientId, accountId: session.accountId});
  grant.addOIDCScope(params.scope);
  grant.addResourceScope(resource, params.scope);
  await grant.save();
  return grant;
}

// addRights puts a person's rights into an access token. A program gets the scopes that it asks
// for.
function addRights(ctx, token, {payload}) {
  const account = accounts.get(token.accountId);
  payload.scope = account ? account.scope : ctx.oidc.params.scope;
  payload.groups = account?.groups;
}

const {privateKey} = generateKeyPairSync('rsa', {modulusLength: 2048});
const provider = new Provider(issuer, {
  clients,
  jwks: {keys: [privateKey.export({format: 'jwk'})]},
  cookies: {keys: [randomUUID()]},
  claims: {openid: ['sub', 'groups'], profile: ['preferred_username'], email: ['email']},
  conformIdTokenClaims: false,
  findAccount: (ctx, sub) => ({
    accountId: sub,
    claims: () => ({
      sub,
      groups: accounts.get(sub).groups,
      preferred_username: sub,
      email: `${sub}@example.com`,
    }),
  }),
  loadExistingGrant: grantEverything,
  issueRefreshToken: (ctx, client) => client.grantTypeAllowed('refresh_token'),
  expiresWithSession: () => false,
  pkce: {required: () => true},
  clientBasedCORS: () => false,
  formats: {customizers: {jwt: addRights}},
  ttl: {
    AccessToken: tokenSeconds,
    IdToken: tokenSeconds,
    // A program may choose the lifetime of its token.
    ClientCredentials: ctx => Number(ctx.oidc.body.expires_in ?? tokenSeconds),
    DeviceCode: 600,
    Interaction: 600,
    Grant: daySeconds,
    RefreshToken: daySeconds,
    Session: daySeconds,
  },
  renderError: (ctx, out) => showPage(ctx, 'Error', escapeHTML(out.error_description ?? out.error)),
  features: {
    devInteractions: {enabled: false},
    clientCredentials: {enabled: true},
    revocation: {enabled: true, allowedPolicy: () => true},
    resourceIndicators: {
      defaultResource: (ctx, client) => (client.clientId === opaqueClient ? undefined : resource),
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({audience, scope: 'openid', accessTokenFormat: 'jwt'}),
    },
    deviceFlow: {
      enabled: true,
      userCodeInputSource: (ctx, form, out, error) =>
        showPage(
          ctx,
          error ? 'The code was not accepted' : 'Enter the code',
          form + submit('deviceInputForm', 'Continue'),
        ),
      userCodeConfirmSource: (ctx, form, client, device, code) =>
        showPage(ctx, `Confirm the code ${code}`, form + submit('deviceConfirmForm', 'Continue')),
      successSource: ctx => showPage(ctx, 'Signed in', 'You can close this page.'),
    },
    rpInitiatedLogout: {
      logoutSource: (ctx, form) =>
        showPage(ctx, 'Sign out', form + submit('logoutForm', 'Sign out', 'name="logout" value="yes"')),
      postLogoutSuccessSource: ctx => showPage(ctx, 'Signed out', 'You can close this page.'),
    },
  },
});

// Nodes run on any loopback port.
provider.Client.prototype.redirectUriAllowed = value => {
  const url = URL.canParse(value) && new URL(value);
  return url && ['127.0.0.1', 'localhost'].includes(url.hostname) && url.pathname === callback;
};

provider.use(async (ctx, next) => {
  if (ctx.path.startsWith('/interaction/')) return chooseAccount(ctx);
  await next();
  // Without an interval, a device waits five seconds between polls.
  if (ctx.oidc?.route === 'device_authorization' && ctx.status === 200) ctx.body.interval = 1;
});

// chooseAccount serves the sign-in page, which has a button for each account.
async function chooseAccount(ctx) {
  if (ctx.method === 'GET') {
    const buttons = [...accounts].map(
      ([name, {about}]) => `<p><button name="account" value="${name}">${name}</button> ${about}`,
    );
    const form = `<form method="post" action="${escapeHTML(ctx.path)}">`;
    return showPage(ctx, 'Test provider', `${form}${buttons.join('')}<p><button>Cancel</button></form>`);
  }
  const accountId = new URLSearchParams(await text(ctx.req)).get('account');
  const result = accounts.has(accountId)
    ? {login: {accountId}, consent: {}}
    : {error: 'access_denied', error_description: 'The user canceled the sign-in.'};
  ctx.status = 303;
  ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, result));
}

provider.on('server_error', (ctx, error) => console.error(error));

createServer(provider.callback()).listen(Number(options.port), '127.0.0.1', () => {
  const people = [...accounts].map(([name, {about}]) => `  ${name.padEnd(10)} ${about}`);
  console.log(`
Start a cluster that trusts this provider:
  triagemq dev --oauth-issuer ${issuer} --oauth-audience ${audience} --oauth-client-id triagemq-login

Then sign in to the web UI, or run "triagemq login". The accounts have no passwords:
${people.join('\n')}

Get a token for a program:
  curl -u worker:secret -d grant_type=client_credentials -d 'scope=triagemq.read:*/*' ${issuer}/token

The provider is ready.`);
});
