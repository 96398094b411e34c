// The form that takes an access key and its secret.
import { S3Error, isError } from './client.js';
import { field, fill, h, note, textInput } from './dom.js';
import { button, form, submit } from './feedback.js';
import { callIam } from './iam.js';
import { leaveFor, listProviders, returnFromProvider } from './oidc.js';
import * as session from './session.js';
import * as xml from './xml.js';

/** @returns {Promise<session.Identity>} */
async function askIdentity() {
  const root = await callIam('GetCallerIdentity').catch((error) => {
    throw isError(error, 'SignatureDoesNotMatch')
      ? new S3Error(error.code, 'The secret key is wrong, or a proxy changes the Host header.', 403)
      : error;
  });
  const [user, admin, bucket, prefix] =
    ['UserName', 'Admin', 'Bucket', 'Prefix'].map((name) => xml.text(root, name));
  return { user, isAdmin: admin === 'true', bucket, prefix };
}

/** Completes a sign-in with a provider, if one is under way. Resolves to why it has failed. */
export async function resumeSignIn() {
  try {
    if (await returnFromProvider()) {
      session.keep(await askIdentity());
    }
    return '';
  } catch (error) {
    session.end();
    return /** @type {Error} */ (error).message;
  }
}

/** @param {string} reason @param {() => void} onSignedIn */
export function signInPage(reason, onSignedIn) {
  const accessKey = textInput({ required: true, autocomplete: 'username', pattern: '[ -~]+' });
  const secret = h('input', { required: true, type: 'password', autocomplete: 'current-password' });
  const token = textInput({ pattern: '[ -~]+' });
  const signIn = async () => {
    session.begin(accessKey.value.trim(), secret.value.trim(), token.value.trim());
    try {
      session.keep(await askIdentity());
    } catch (error) {
      session.end();
      throw error;
    }
    onSignedIn();
  };
  const providers = h('div');
  listProviders().then((list) => fill(providers, ...list.map((provider) => button(
    `Sign in with ${xml.text(provider, 'Name')}`, () => leaveFor(provider), { kind: 'primary' })),
  list.length > 0 && h('h2', {}, 'Or with an access key')));
  const isLocal = /^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname);
  return [h('section', { class: 'card sign-in' },
    h('h1', {}, 'Sign in'),
    reason && h('p', { class: 'error', role: 'alert' }, reason),
    providers,
    form(signIn,
      field('Access key', accessKey),
      field('Secret key', secret),
      h('details', {}, h('summary', {}, 'Temporary key'), field('Session token', token)),
      submit('Sign in')),
    note('An administrator creates keys with ', h('code', {}, 'gfsctl s3 key add NAME'), '.'),
    location.protocol === 'http:' && !isLocal &&
      note('This connection is not encrypted. Use it only on a network that you trust.'))];
}
