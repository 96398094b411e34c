// Signing in with a provider: the authorization code flow with PKCE (RFC 7636).
import { callIam } from './iam.js';
import * as session from './session.js';
import { sha256 } from './sha256.js';
import * as xml from './xml.js';

const STORAGE_NAME = 'gfs-console-sign-in';
const REDIRECT_URI = new URL('.', location.href).href;
const SESSION_S = 12 * 3600;

/** @param {Uint8Array} bytes */
const base64url = (bytes) =>
  btoa(String.fromCharCode(...bytes)).replace(/\+/g, '-').replace(/\//g, '_').replace(/=/g, '');

const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/** @param {string} address @param {Record<string, string>} parameters */
function withQuery(address, parameters) {
  const url = new URL(address);
  Object.entries(parameters).forEach(([key, value]) => url.searchParams.set(key, value));
  return url.href;
}

export const listProviders = () => callIam('ListSignInProviders', {}, true).then(
  (root) => [...root.getElementsByTagName('member')], () => []);

/** @param {Element} provider */
export function leaveFor(provider) {
  const [name, issuer, clientId, scope, address, logout] =
    ['Name', 'Issuer', 'ClientId', 'Scopes', 'Url', 'LogoutUrl']
      .map((item) => xml.text(provider, item));
  const [state, nonce, verifier] = [random(), random(), random()];
  const place = location.hash;
  sessionStorage.setItem(STORAGE_NAME,
    JSON.stringify({ name, issuer, clientId, logout, state, nonce, verifier, place }));
  location.assign(withQuery(address, {
    scope,
    state,
    nonce,
    response_type: 'code',
    client_id: clientId,
    redirect_uri: REDIRECT_URI,
    code_challenge: base64url(sha256(verifier)),
    code_challenge_method: 'S256',
  }));
}

/** Begins the session if the provider has sent the browser back here, and says whether it has. */
export async function returnFromProvider() {
  const answer = Object.fromEntries(new URLSearchParams(location.search));
  if (!answer.state) {
    return false;
  }
  const asked = JSON.parse(sessionStorage.getItem(STORAGE_NAME) || '{}');
  sessionStorage.removeItem(STORAGE_NAME);
  history.replaceState(null, '', location.pathname + (asked.place || ''));
  if (answer.state !== asked.state || (answer.iss && answer.iss !== asked.issuer)) {
    throw new Error('That sign-in was not started in this tab.');
  }
  if (!answer.code) {
    throw new Error(`The provider has refused: ${answer.error_description || answer.error}`);
  }
  const token = xml.text(await callIam('ExchangeSignInCode', {
    Provider: asked.name,
    Code: answer.code,
    CodeVerifier: asked.verifier,
    RedirectUri: REDIRECT_URI,
  }, true), 'IdToken');
  const root = await callIam('AssumeRoleWithWebIdentity',
    { WebIdentityToken: token, DurationSeconds: String(SESSION_S) }, true);
  const claims = JSON.parse(atob(token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')));
  if (claims.nonce !== asked.nonce) {
    throw new Error('The provider has answered another sign-in.');
  }
  session.begin(xml.text(root, 'AccessKeyId'), xml.text(root, 'SecretAccessKey'),
    xml.text(root, 'SessionToken'), asked.logout && withQuery(asked.logout,
      { id_token_hint: token, client_id: asked.clientId, post_logout_redirect_uri: REDIRECT_URI }));
  return true;
}
