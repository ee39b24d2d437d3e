// An OpenID Connect provider, and a load balancer that sends each request to the next node. Both speak TLS, on loopback.
//
//   node servers.mjs KEY_AND_CERTIFICATE PROVIDER_PORT BALANCER_PORT NODE_URL...
//
// `POST /test` with JSON changes the provider: `claims` go into its ID tokens, `away` drops its connections,
// and `newKey` rotates its key.

import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { json, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream';
import Provider from 'oidc-provider';
import { createMemoryAdapter } from 'oidc-provider/lib/adapters/memory_adapter.js';

const [pem, providerPort, balancerPort, ...nodes] = process.argv.slice(2);
const tls = { key: readFileSync(pem), cert: readFileSync(pem) };
let test = {};
// Sessions outlive a new key.
const adapter = createMemoryAdapter();

function newProvider() {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const provider = new Provider(`https://127.0.0.1:${providerPort}`, {
    adapter,
    clients: [{ client_id: 'console', client_secret: 'se:cret +%', redirect_uris: [`https://localhost:${balancerPort}/`] }],
    jwks: { keys: [{ ...privateKey.export({ format: 'jwk' }), kid: randomUUID() }] },
    pkce: { required: () => true },
    claims: { email: ['email', 'email_verified'] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email: sub, email_verified: true }) }),
    // Its own pages load fonts from the internet.
    features: { devInteractions: { enabled: false } },
    renderError: (context, error) => { context.body = JSON.stringify(error); },
  });
  provider.use(async (context, next) => {
    await next();
    if (!test.claims || !context.body?.id_token) return;
    const [header, payload] = context.body.id_token.split('.');
    const claims = { ...JSON.parse(Buffer.from(payload, 'base64url')), ...test.claims };
    const signed = `${header}.${Buffer.from(JSON.stringify(claims)).toString('base64url')}`;
    context.body.id_token = `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
  });
  return provider;
}

let provider = newProvider();

async function interact(request, response) {
  if (request.method === 'GET') {
    response.setHeader('Content-Type', 'text/html');
    return response.end('<link rel="icon" href="data:,"><form method="post"><input name="user" aria-label="Email"></form>');
  }
  const accountId = new URLSearchParams(await text(request)).get('user');
  if (!accountId) return provider.interactionFinished(request, response, { error: 'access_denied', error_description: '<b>no</b> such user' });
  const grant = new provider.Grant({ accountId, clientId: 'console' });
  grant.addOIDCScope('openid email');
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

let turn = 0;

function balance(request, response) {
  turn += 1;
  const node = new URL(nodes[turn % nodes.length]);
  const headers = { ...request.headers, host: node.host };
  const forwarded = http.request(node, { method: request.method, path: request.url, headers, agent: false }, (answer) => {
    // The browser has moved on, and `pipeline` would throw.
    if (response.destroyed) return answer.destroy();
    response.writeHead(answer.statusCode, answer.headers);
    pipeline(answer, response, () => {});
  });
  forwarded.on('error', () => response.destroy());
  request.pipe(forwarded);
}

https.createServer(tls, async (request, response) => {
  if (request.url === '/test') {
    test = await json(request);
    if (test.newKey) provider = newProvider();
    response.end();
  } else if (test.away) request.socket.destroy();
  else if (request.url.startsWith('/interaction/')) await interact(request, response);
  else await provider.callback()(request, response);
}).listen(providerPort, '127.0.0.1', () =>
  https.createServer(tls, balance).listen(balancerPort, '127.0.0.1', () => console.log('listening')));
