// An OpenID Connect provider whose development pages accept any user. Its arguments are the directory that has the package
// oidc-provider, its own IP address and port, and the redirect URL of the client shop.
import { pathToFileURL } from 'node:url';

const [tools, ip, port, redirect] = process.argv.slice(2);
const { default: Provider } = await import(pathToFileURL(`${tools}/node_modules/oidc-provider/lib/index.js`));

new Provider(`http://${ip}:${port}`, {
  clients: [{ client_id: 'shop', client_secret: process.env.CLIENT_SECRET, redirect_uris: [redirect] }],
  claims: { openid: ['sub'], email: ['email', 'email_verified'], profile: ['name'] },
  conformIdTokenClaims: false,
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true }) }),
}).listen(Number(port), ip);
